import { beforeAll, expect, test } from "vitest";
import * as z from "zod/mini";
import { NodeCommands, Operation } from "#model/contract/agent/commands.ts";
import { VoteAnswerSchema } from "#model/contract/agent/votes.ts";
import { EventRecord } from "#model/contract/status/events.ts";
import { ModuleView } from "#model/contract/status/snapshot.ts";
import { installMirror } from "../../testing/install-mirror.ts";
import { serverForFile } from "../../testing/server-for-file.ts";
import { TestNode } from "../../testing/test-node.ts";
import { report } from "../../testing/test-report.ts";

const MODULE = "/v1/clusters/prod/modules/shop";

const server = await serverForFile();
const node1 = await TestNode.enrolled(server, "node1");
const node2 = await TestNode.enrolled(server, "node2");
beforeAll(async () => {
  await installMirror(server);
});

let votes = 0;
/** Sends a vote as node1, based on the record's current version. */
async function vote(request: object): Promise<void> {
  votes += 1;
  const head = { id: `v${votes}`, nodeId: "node1", moduleId: "shop", pairDecision: null };
  const read = { ...head, kind: "read", id: `r${votes}`, storeId: null, version: 0 };
  const path = "/v1/modules/shop/votes";
  const current = VoteAnswerSchema.parse((await node1.call("POST", path, read)).json);
  const { storeId, record } = current;
  const body = { ...head, ...request, storeId, version: record?.version ?? 0 };
  const response = VoteAnswerSchema.parse((await node1.call("POST", path, body)).json);
  expect(response.kind, response.reason).toBe("granted");
}

const quorum = (outdated: boolean) => ({
  epoch: 1,
  primary: "node1",
  inSync: ["node1"],
  outdated,
  grant: null,
  fenced: false,
  historyId: "h1",
  copyHistoryId: "h1",
});

test("forcing a primary states the possible data loss in the refusal, operation and log", async () => {
  await vote({ kind: "firstPrimary", toEpoch: 1, historyId: "h1", because: "person" });
  await vote({ kind: "grow", epoch: 1, inSync: ["node1", "node2"] });
  const beforeMs = Date.now();
  await vote({ kind: "grant", epoch: 1, inSync: ["node1"] });
  const alone = { changes: 5132, bytes: 12_582_912 };
  const replication = { attached: false, lagMs: 0, backlogBytes: 0, resync: null, trees: [] };
  const reportWaiting = (node: TestNode, outdated: boolean, copy: object = {}) =>
    node.report(
      report("WAIT", { quorum: quorum(outdated), replication: { ...replication, ...copy } }),
    );
  await reportWaiting(node1, false, { copy: "replaced" });
  const forceReplaced = { kind: "force-primary", node: "node1" };
  expect((await server.admin("POST", `${MODULE}/commands`, forceReplaced)).text).toContain(
    "unknown: a replicated directory on node1 is missing, new or replaced",
  );
  await reportWaiting(node1, false, { alone, copy: "live" });
  await reportWaiting(node2, true);

  const view = ModuleView.parse((await server.admin("GET", MODULE)).json);
  const [primaryLoss, secondaryLoss] = view.nodes.map(({ possibleLoss }) => possibleLoss);
  expect(primaryLoss).toMatchObject({ kind: "none" });
  expect(secondaryLoss).toMatchObject({ kind: "since", changes: 5132, bytes: 12_582_912 });
  expect(secondaryLoss?.sinceMs).toBeGreaterThanOrEqual(beforeMs);
  expect(secondaryLoss?.sinceMs).toBeLessThanOrEqual(Date.now());

  const request = { kind: "force-primary", node: "node2", reason: "node1 burnt down" };
  const refused = await server.admin("POST", `${MODULE}/commands`, request);
  expect(refused.status).toBe(409);
  expect(refused.text).toContain("node1 had made 5132 changes (12582912 bytes written) alone");
  const withoutWitness = { ...request, confirm: "shop", withoutWitness: true };
  expect((await server.admin("POST", `${MODULE}/commands`, withoutWitness)).status).toBe(400);

  const confirmed = { ...request, confirm: "shop" };
  const response = await server.admin("POST", `${MODULE}/commands`, confirmed);
  expect(Operation.parse(response.json).loss).toBe(secondaryLoss?.text);
  const commands = await node2.call("GET", "/v1/nodes/self/commands?waitMs=5000");
  const [command] = NodeCommands.parse(commands.json).commands;
  expect(command).toMatchObject({ kind: "force-primary", reason: "node1 burnt down" });
  const page = await server.admin("GET", "/v1/clusters/prod/events?limit=100");
  const { events } = z.object({ events: z.array(EventRecord) }).parse(page.json);
  const logged = events.find(({ kind }) => kind === "commandAsked");
  expect(logged?.text).toContain("node1 had made 5132 changes");
  expect(logged?.text).toContain("node1 burnt down");
  expect(logged?.data).toMatchObject({ loss: "since", lossChanges: 5132, lossBytes: 12_582_912 });
});
