import { expect, test, vi } from "vitest";
import { VoteAnswerSchema } from "#model/contract/agent/votes.ts";
import { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { ok } from "#model/shared/result.ts";
import { changeCluster } from "../../state/change-cluster.ts";
import { installMirror } from "../../testing/install-mirror.ts";
import { moduleEntry } from "../../testing/put-cluster.ts";
import { serverForFile } from "../../testing/server-for-file.ts";
import { TestNode } from "../../testing/test-node.ts";
import { TestProtect } from "../../testing/test-protect.ts";
import { removeModule } from "./remove-module.ts";

const server = await serverForFile();
const node1 = await TestNode.enrolled(server, "node1");
await TestNode.enrolled(server, "node2");

async function lastPrimaries(): Promise<NodeConfiguration["lastPrimaries"]> {
  const { json } = await node1.call("GET", "/v1/nodes/self/configuration?waitMs=0");
  return NodeConfiguration.parse(json).lastPrimaries;
}

test("an uninstall asks the last primary for a unit, unless its caller declines", async () => {
  await installMirror(server);
  const vote = async (request: object) => {
    const body = { nodeId: "node1", moduleId: "shop", pairDecision: null, version: 0, ...request };
    return VoteAnswerSchema.parse((await node1.call("POST", "/v1/modules/shop/votes", body)).json);
  };
  const { storeId } = await vote({ id: "read", kind: "read", storeId: null });
  await vote({
    id: "first",
    kind: "firstPrimary",
    storeId,
    toEpoch: 1,
    historyId: "h1",
    because: "person",
  });
  await server.admin("DELETE", "/v1/clusters/prod/modules/shop");
  expect(await lastPrimaries()).toMatchObject([{ primary: "node1", leavesUnit: true }]);
  await installMirror(server);
  await server.admin("DELETE", "/v1/clusters/prod/modules/shop?leaveUnit=false");
  expect(await lastPrimaries()).toMatchObject([{ primary: "node1", leavesUnit: false }]);
});

test("a failover during an uninstall makes the new primary the last one", async () => {
  const site = await TestProtect.open();
  const cluster = await site.cluster();
  await changeCluster(site.cp, "prod", () => ok({ ...cluster, modules: [moduleEntry("shop")] }));
  site.promote("node1");
  await site.act();
  const list = site.cp.reports.list.bind(site.cp.reports);
  vi.spyOn(site.cp.reports, "list").mockImplementationOnce(async (clusterId) => {
    site.promote("node2");
    await site.act();
    return list(clusterId);
  });
  await removeModule(site.cp, "prod", "shop", "person:ann", { leavesUnit: true });
  expect((await site.cluster()).lastPrimaries).toMatchObject([
    { primary: "node2", leavesUnit: true },
  ]);
});
