import { MessageChannel } from "node:worker_threads";
import { expect, onTestFinished, test, vi } from "vitest";
import { newSharedState } from "./resync-link.ts";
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
