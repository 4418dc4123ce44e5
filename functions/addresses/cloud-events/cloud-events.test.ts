import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import * as z from "zod/mini";
import { EventBridgeEvent } from "#model/contract/cluster/event-bridge.ts";
import { EventRecord } from "#model/contract/status/events.ts";
import { TestNode } from "../../testing/test-node.ts";
import { report } from "../../testing/test-report.ts";
import { TestServer } from "../../testing/test-server.ts";
import { hintOf } from "./event-bridge.ts";

const INSTANCE = "i-1234567890abcdef0";
const fixture = (name: string) =>
  EventBridgeEvent.parse(
    JSON.parse(readFileSync(join(import.meta.dirname, "fixtures", `${name}.json`), "utf8")),
  );

describe("AWS's sample events", () => {
  test.each([
    ["state-change", "is shutting-down"],
    ["spot-interruption", "will be interrupted in two minutes (terminate)"],
    ["rebalance", "is at elevated risk of interruption"],
    ["health-retirement", "AWS_EC2_INSTANCE_RETIREMENT_SCHEDULED from Thu, 27 Aug 2026"],
  ])("%s is parsed into a warning about the instance", (name, text) => {
    const hint = hintOf(fixture(name));
    expect(hint).toMatchObject({ instances: [INSTANCE], isWarning: true });
    expect(hint?.text).toContain(text);
  });

  test("an event of another service is ignored", () => {
    expect(hintOf(fixture("health-other-service"))).toBeNull();
  });
});

describe("an event that EventBridge delivers", () => {
  let server: TestServer;
  let secret = "";
  beforeAll(async () => {
    server = await TestServer.start();
    const node = await TestNode.enrolled(server, "node2");
    const machine = { cloud: "aws", id: INSTANCE };
    await node.report({ ...report("SECOND"), machine });
    secret = await server.key("eventbridge", { "*": "viewer" });
  });
  afterAll(() => server.stop());

  const send = (name: string) => server.asUser(secret, "POST", "/v1/cloud-events", fixture(name));
  async function announcements() {
    const response = await server.admin("GET", "/v1/clusters/prod/events?kind=machineAnnounced");
    return z.object({ events: z.array(EventRecord) }).parse(response.json).events;
  }

  test("is logged once for the instance's node, even if delivered twice", async () => {
    const response = await send("spot-interruption");
    expect(response.json).toEqual({ nodes: [{ cluster: "prod", node: "node2" }] });
    await send("spot-interruption");
    const events = await announcements();
    expect(events).toHaveLength(1);
    expect(events[0]).toMatchObject({
      nodeId: "node2",
      severity: "E",
      actor: "person:machine-key/eventbridge",
    });
  });

  test("does not mark the node as unreachable", async () => {
    await send("state-change");
    const response = await server.admin("GET", "/v1/clusters/prod");
    const { nodes } = z
      .object({ nodes: z.array(z.object({ id: z.string(), silent: z.boolean() })) })
      .parse(response.json);
    expect(nodes.find(({ id }) => id === "node2")?.silent).toBe(false);
  });

  test("is rejected with 429 above the rate limit", async () => {
    // The count starts again with each minute.
    const clock = vi.spyOn(Date, "now").mockReturnValue(Date.now());
    onTestFinished(() => clock.mockRestore());
    const statuses = new Set<number>();
    for (let n = 0; n < 70; n += 1) statuses.add((await send("rebalance")).status);
    expect(statuses).toContain(429);
    expect((await announcements()).length).toBeLessThan(5);
  });
});
