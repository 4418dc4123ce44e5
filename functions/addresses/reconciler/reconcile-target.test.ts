import { beforeEach, expect, test } from "vitest";
import { ok } from "#model/shared/result.ts";
import { removeModule } from "../../operations/configuration/remove-module.ts";
import { changeCluster } from "../../state/change-cluster.ts";
import { moduleEntry } from "../../testing/put-cluster.ts";
import { TestProtect } from "../../testing/test-protect.ts";
import { report } from "../../testing/test-report.ts";
import { processReport } from "../../witness/reports.ts";
import type { AddressDriver } from "./address-driver.ts";
import { reconcileOnce } from "./single-pass.ts";

const PUBLIC = {
  addressDriver: "by-module",
  addressSettings: { modules: { shop: { driver: "none", public: { driver: "aws-elastic-ip" } } } },
};

let site: TestProtect;
/** The nodes that have had the public address, in order. */
let holders: string[];

const driver: AddressDriver = {
  kind: "fake",
  observe: async ({ nodeId }) => ({
    kind: holders.at(-1) === nodeId ? "agrees" : "differs",
    address: "198.51.100.1",
    text: "observed",
  }),
  async step({ nodeId }) {
    holders.push(nodeId);
    return { kind: "done", text: "moved" };
  },
};

async function reconcile(): Promise<void> {
  const deps = { cp: site.cp, arbiter: site.deps.arbiter, driverOf: () => driver };
  await reconcileOnce(deps, { clusterId: "prod", moduleId: "shop" }, 0);
}

async function install(): Promise<void> {
  const cluster = await site.cluster();
  const settings = { ...cluster.settings, ...PUBLIC };
  await changeCluster(site.cp, "prod", () =>
    ok({ ...cluster, settings, modules: [moduleEntry("shop")] }),
  );
}

/** An earlier module `shop` was uninstalled while node2 was its primary. */
beforeEach(async () => {
  site = await TestProtect.open();
  holders = ["node1"];
  await install();
  site.promote("node2");
  await site.act();
  await removeModule(site.cp, "prod", "shop", "person:ann");
  await site.act();
});

test("the record of an earlier module does not move the public address during a protect job", async () => {
  const act = site.act.bind(site);
  site.act = () => reconcile().then(act);
  expect((await site.until(await site.start())).state).toBe("done");
  expect(holders).toEqual(["node1"]);
});

test("a new epoch moves the public address before its primary has started", async () => {
  await install();
  site.promote("node2");
  await site.act();
  await reconcile();
  expect(holders).toEqual(["node1", "node2"]);
});

test("a reinstalled module that starts in the earlier epoch gets the public address", async () => {
  await install();
  await site.act();
  await reconcile();
  expect(holders).toEqual(["node1"]);
  const started = report("ALONE");
  await processReport(site.cp, "prod", "node2", { ...started, sentAtMs: site.cp.clock.nowMs() });
  await reconcile();
  expect(holders).toEqual(["node1", "node2"]);
});
