/**
 * Tests each cloud's scheduled-event adapter against an emulated metadata service. Equivalent
 * events must map to the same impact, and an unavailable service must not look like an empty list.
 */
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { AnnouncedEvent } from "#model/announcements/announced-event.ts";
import { AwsMetadata } from "../../../demo/cloud-emulator/testing/metadata/aws-metadata.ts";
import { AzureMetadata } from "../../../demo/cloud-emulator/testing/metadata/azure-metadata.ts";
import { GcpMetadata } from "../../../demo/cloud-emulator/testing/metadata/gcp-metadata.ts";
import {
  type MetadataApi,
  MetadataServer,
} from "../../../demo/cloud-emulator/testing/metadata/metadata-server.ts";
import type { AnnouncedEvents } from "../../../node-agent/cluster/cloud-events/announced-events.ts";
import { openAnnouncedEvents } from "../../../node-agent/cluster/cloud-events/find-cloud.ts";

interface EmulatedCloud {
  readonly api: MetadataApi;
  /** Null if this cloud never announces a pause. */
  pause: (() => void) | null;
  end(): void;
  clear(): void;
}

function aws(): EmulatedCloud {
  const api = new AwsMetadata();
  return {
    api,
    pause: null,
    end: () =>
      void api.items.set("spot/instance-action", `{"action":"stop","time":"2030-01-01T00:00:00Z"}`),
    clear: () => void api.items.delete("spot/instance-action"),
  };
}
function azure(): EmulatedCloud {
  const api = new AzureMetadata("node1");
  return {
    api,
    pause: () => void api.announce("Freeze"),
    end: () => void api.announce("Redeploy"),
    clear: () => {
      for (const { EventId } of api.events) api.finish(EventId);
    },
  };
}
function gcp(): EmulatedCloud {
  const api = new GcpMetadata();
  return {
    api,
    pause: () => api.set("maintenance-event", "MIGRATE_ON_HOST_MAINTENANCE"),
    end: () => api.set("preempted", "TRUE"),
    clear: () => {
      api.set("preempted", "FALSE");
      api.set("maintenance-event", "NONE");
    },
  };
}

const signal = new AbortController().signal;
let server: MetadataServer;
let source: AnnouncedEvents;
async function open(cloud: "aws" | "azure" | "gcp", api: MetadataApi): Promise<void> {
  server = await MetadataServer.start(api);
  const found = openAnnouncedEvents({ cloud, url: server.url });
  if (found === null) throw new Error("no source");
  source = found;
}
afterEach(async () => {
  await server.stop();
});

describe.each([
  ["aws", aws],
  ["azure", azure],
  ["gcp", gcp],
] as const)("%s", (cloud, make) => {
  let emulator: EmulatedCloud;
  beforeEach(async () => {
    emulator = make();
    await open(cloud, emulator.api);
  });

  test("lists an event only while it is announced", async () => {
    expect(await source.poll(signal)).toEqual([]);
    expect(source.machineId).toMatch(/^(i-1234567890abcdef0|node1|4520031799277581759)$/);
    expect(source.location).toMatch(
      /^eu-west-1$|\/virtualMachines\/node1$|\/zones\/europe-west1-b$/,
    );
    emulator.end();
    expect(await source.poll(signal)).toMatchObject([{ impact: "end" }]);
    emulator.clear();
    expect(await source.poll(signal)).toEqual([]);
  });

  test("distinguishes a pause from a termination", async () => {
    if (emulator.pause === null) return;
    emulator.pause();
    expect(await source.poll(signal)).toMatchObject([{ impact: "pause" }]);
  });

  test("rejects while the metadata service is unavailable", async () => {
    emulator.end();
    server.isUnavailable = true;
    await expect(source.poll(signal)).rejects.toThrow();
    server.isUnavailable = false;
    expect(await source.poll(signal)).toHaveLength(1);
  });
});

describe("aws", () => {
  const api = new AwsMetadata();
  beforeEach(() => open("aws", api));

  // The sample is from "Viewing scheduled events" in the EC2 user guide.
  test("reads scheduled events, and renews an expired session token", async () => {
    await source.poll(signal);
    api.expireTokens();
    const event = {
      NotBefore: "21 Jan 2019 09:00:43 GMT",
      Code: "system-reboot",
      State: "active",
      Description: "scheduled reboot",
      EventId: "instance-event-0d59937288b749b32",
      NotAfter: "21 Jan 2019 09:17:23 GMT",
    };
    const done = { ...event, EventId: "instance-event-1", State: "completed" };
    api.items.set("events/maintenance/scheduled", JSON.stringify([event, done]));
    api.items.set("events/recommendations/rebalance", `{"noticeTime":"2020-10-26T22:01:13Z"}`);
    const expected: Partial<AnnouncedEvent>[] = [
      { impact: "risk" },
      { id: event.EventId, impact: "end", notBeforeMs: Date.UTC(2019, 0, 21, 9, 0, 43) },
    ];
    expect(await source.poll(signal)).toMatchObject(expected);
  });
});

describe("azure", () => {
  const api = new AzureMetadata("node1");
  beforeEach(() => open("azure", api));

  test("lists only this VM's events, and acknowledges only those that affect no other VM", async () => {
    const own = api.announce("Reboot");
    api.announce("Reboot", ["node2"]);
    api.announce("Freeze", ["node1", "node2"]);
    const [reboot, freeze, ...others] = await source.poll(signal);
    expect(others).toEqual([]);
    expect(reboot).toMatchObject({ id: own, impact: "end", isAcknowledgeable: true });
    expect(freeze).toMatchObject({ impact: "pause", lastsMs: 5000, isAcknowledgeable: false });
    if (reboot === undefined) return;
    await source.acknowledge(reboot, signal);
    expect(api.events[0]?.EventStatus).toBe("Started");
    const [started] = await source.poll(signal);
    expect(started).toMatchObject({ notBeforeMs: null, isAcknowledgeable: false });
  });
});
