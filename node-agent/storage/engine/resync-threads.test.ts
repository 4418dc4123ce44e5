import { once } from "node:events";
import { MessageChannel } from "node:worker_threads";
import { expect, onTestFinished, test, vi } from "vitest";
import { newSharedState, ResyncWorkerLink } from "./resync-link.ts";
import { ResyncThreads } from "./resync-threads.ts";

/** The job has no peer, so it fails at once. */
const startJob = (role: string) => (threads: ResyncThreads) =>
  threads.start({
    spec: { role, trees: [], wakeFd: -1, words: newSharedState() } as never,
    port: new MessageChannel().port1,
  });

test.each([
  ["spare", (threads: ResyncThreads) => threads.expect()],
  ["resync", startJob("target")],
  ["verification", startJob("comparisonTarget")],
])("a close lets a %s thread finish loading, and then ends it", async (_name, start) => {
  // A slow host must not reach the limit of the wait.
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const events: string[] = [];
  process.once("worker", (worker) => {
    worker.once("message", () => events.push("loaded")).once("exit", () => events.push("exited"));
  });
  const threads = new ResyncThreads((_role, reason) => events.push(reason));
  start(threads);
  await threads.end();
  expect(events).toEqual(["loaded", "exited"]);
});

test("a job that is cancelled while its thread loads does not start", async () => {
  const { port1, port2 } = new MessageChannel();
  const words = newSharedState();
  const threads = new ResyncThreads(() => undefined);
  onTestFinished(() => threads.end());
  threads.start({ spec: { role: "source", trees: [], wakeFd: -1, words } as never, port: port1 });
  new ResyncWorkerLink(port2, words).cancel();
  expect(await once(port2, "message")).toEqual([
    { kind: "finished", failure: { reason: "cancelled", errno: null } },
  ]);
});
