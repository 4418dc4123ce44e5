import { beforeEach, expect, test } from "vitest";
import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { ok } from "#model/shared/result.ts";
import { ConfigurationFollower } from "./follow-configuration.ts";

let disk: NodeConfiguration | null;
let logged: string[];
let applied: string[];
let failingWrites = 0;
beforeEach(() => {
  [disk, logged, applied] = [null, [], []];
});

function configuration(version: number, names: string, removed = "", id = "c1"): NodeConfiguration {
  const words = (text: string) => text.split(" ").filter((word) => word !== "");
  return {
    version,
    cluster: { id, networks: ["default"], nodes: [], timers: "default", addressDriver: "none" },
    modules: words(names).map((name) => ({
      id: name,
      mode: "mirror",
      version: 1,
      sha256: "0".repeat(64),
      bytes: 1,
      nodes: ["a", "b"],
      uploadedAtMs: 0,
      uploadedBy: "ann",
    })),
    removed: words(removed),
    caCertificates: [],
  };
}

/** Runs one agent, to which the control plane offers these configurations in order. */
async function offer(...offered: readonly NodeConfiguration[]): Promise<void> {
  const remaining = [...offered];
  const follower = new ConfigurationFollower({
    poll: async () => ok(remaining.shift() ?? configuration(0, "")),
    store: {
      read: () => disk,
      write: (next) => {
        if (failingWrites-- > 0) throw new Error("ENOSPC");
        disk = next;
      },
    },
    apply: async ({ version, modules }) => {
      applied.push(`${version}: ${modules.map(({ id }) => id).join(" ")}`);
      return true;
    },
    pause: async () => undefined,
    isStopped: () => remaining.length === 0,
    onFailure: () => undefined,
    onOlderVersion: (older, known) => logged.push(`${older} is older than ${known}`),
    onUnknownModule: (id) => logged.push(`${id} is unknown`),
  });
  await follower.begin();
  // This last offer only ends the loop.
  remaining.push(configuration(0, ""));
  await follower.follow();
}

test("a node with a lost or outdated configuration gets the current one", async () => {
  await offer(configuration(3, "shop"));
  expect(applied).toEqual(["3: shop"]);
  disk = configuration(1, "");
  await offer(configuration(3, "shop"));
  expect(applied).toEqual(["3: shop", "1: ", "3: shop"]);
});

test("a configuration that cannot be saved is applied, and saved after a later poll", async () => {
  failingWrites = 1;
  await offer(configuration(3, "shop"), configuration(3, "shop"));
  expect([applied, disk?.version]).toEqual([["3: shop"], 3]);
});

test("an older configuration is never applied, and is reported once", async () => {
  disk = configuration(5, "shop");
  await offer(configuration(2, ""), configuration(2, ""), configuration(5, "shop"));
  expect(applied).toEqual(["5: shop"]);
  expect(logged).toEqual(["2 is older than 5"]);
});

test("a module is removed only when the configuration lists it as removed", async () => {
  disk = configuration(5, "bank shop");
  await offer(configuration(6, "shop"), configuration(7, "shop"), configuration(8, "shop", "bank"));
  expect(applied).toEqual(["5: bank shop", "6: shop bank", "7: shop bank", "8: shop"]);
  expect(logged).toEqual(["bank is unknown"]);
});

test("the stored configuration of another cluster is replaced, whatever its version", async () => {
  disk = configuration(9, "shop", "", "old");
  await offer(configuration(1, "bank"));
  expect(applied).toEqual(["9: shop", "1: bank"]);
});
