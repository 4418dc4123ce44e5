import { expect, test } from "vitest";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { newProblem } from "#model/problems/problem.ts";
import { announceWork } from "../../operations/diagnostics/announce-work.ts";
import { postQuery } from "../../operations/diagnostics/query-mailbox.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { PushChannel } from "./push-channel.ts";

const NODE = { clusterId: "prod", nodeId: "node1" };
const IDLE = { serverTimeMs: 0, configurationVersion: 1, commandsWaiting: 0, nextReportMs: 30_000 };

function open() {
  const cp = memoryControlPlane({ nowMs: () => 1_000_000 });
  const posted: string[] = [];
  const push = new PushChannel(cp.records, "wss://push.example", async (id) => {
    posted.push(id);
  });
  const report = (...problems: NodeProblem[]) =>
    announceWork({ ...cp, push }, NODE, { problems }, IDLE);
  return { cp, posted, push, report };
}

test("a connected node keeps its interval, and is still told of a query", async () => {
  const { cp, push, report } = open();
  await push.register(NODE, "first");
  expect(await report()).toEqual(IDLE);
  await postQuery(cp, NODE, { kind: "snapshot", bytesMax: 1 }, 7_000);
  expect(await report()).toEqual({ ...IDLE, commandsWaiting: 1 });
});

test("a node that reports a blocked WebSocket gets a short interval", async () => {
  const { push, report } = open();
  await push.register(NODE, "first");
  const problem = newProblem("pushUnavailable", "403", { host: "push.example" });
  expect(await report(problem)).toMatchObject({ nextReportMs: 3_000 });
});

test("a message goes to the node's latest connection", async () => {
  const { posted, push } = open();
  await push.wake(NODE);
  for (const connectionId of ["first", "second"]) await push.register(NODE, connectionId);
  await push.wake(NODE);
  expect(posted).toEqual(["second"]);
});
