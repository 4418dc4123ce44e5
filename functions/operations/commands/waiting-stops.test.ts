import { expect, test } from "vitest";
import { NodeCommands } from "#model/contract/agent/commands.ts";
import { VoteAnswerSchema } from "#model/contract/agent/votes.ts";
import { installMirror } from "../../testing/install-mirror.ts";
import { serverForFile } from "../../testing/server-for-file.ts";
import { TestNode } from "../../testing/test-node.ts";
import { report } from "../../testing/test-report.ts";

const server = await serverForFile();
const node1 = await TestNode.enrolled(server, "node1");
const node2 = await TestNode.enrolled(server, "node2");

let votes = 0;
async function vote(request: object) {
  const send = async (body: object) => {
    votes += 1;
    const head = { id: `v${votes}`, nodeId: "node1", moduleId: "shop", pairDecision: null };
    const response = await node1.call("POST", "/v1/modules/shop/votes", { ...head, ...body });
    return VoteAnswerSchema.parse(response.json);
  };
  const { storeId, record } = await send({ kind: "read", storeId: null, version: 0 });
  expect((await send({ ...request, storeId, version: record?.version ?? 0 })).kind).toBe("granted");
}

const links = (peer: string, up: boolean) => [
  { peer, network: "default", up, roundTripMs: null, lossRatio: 0, lastHeardMs: 0 },
];

/** The primary's commands after it has reported. */
async function commandsAfterReport({ isLinkUp }: { isLinkUp: boolean }) {
  await node1.report({ ...report("ALONE"), links: links("node2", isLinkUp) });
  const response = await node1.call("GET", "/v1/nodes/self/commands?waitMs=0");
  return NodeCommands.parse(response.json).commands.map(({ kind }) => kind);
}

test("a stop reaches the primary once the secondary that it waits for is lost and out of sync", async () => {
  await installMirror(server);
  await vote({ kind: "firstPrimary", toEpoch: 1, historyId: "h1", because: "person" });
  await vote({ kind: "grow", epoch: 1, inSync: ["node1", "node2"] });
  await node2.report({ ...report("SECOND"), links: links("node1", true) });
  await server.admin("POST", "/v1/clusters/prod/modules/shop/commands", { kind: "stop" });
  expect(await commandsAfterReport({ isLinkUp: false })).toEqual([]);
  await vote({ kind: "grant", epoch: 1, inSync: ["node1"] });
  expect(await commandsAfterReport({ isLinkUp: true })).toEqual([]);
  expect(await commandsAfterReport({ isLinkUp: false })).toEqual(["stop"]);
});
