import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import type { QueryAnswer } from "#model/contract/agent/node-queries.ts";
import { until } from "#model/testing/until.ts";
import { QueryDispatcher } from "./query-dispatcher.ts";

test("a slow inspection delays no other query, and runs once for each resume key", async () => {
  const slow = Promise.withResolvers<void>();
  const answers: Record<string, string> = {};
  let runs = 0;
  const questions = { services: () => slow.promise.then(() => ++runs), run: () => 0 };
  const dispatcher = new QueryDispatcher([{ questions }], async (answer) => {
    if (answer.outcome === "answered")
      answers[answer.id] = String(gunzipSync(Buffer.from(answer.content, "base64")));
    return true;
  });
  const question = { kind: "services" };
  dispatcher.take({ id: "first", question, resumeKey: "a" });
  dispatcher.take({ id: "progress", question: { kind: "run", runId: "r" } });
  await until(() => "progress" in answers);
  dispatcher.take({ id: "during", question, resumeKey: "a" });
  slow.resolve();
  await until(() => "during" in answers);
  dispatcher.take({ id: "after", question, resumeKey: "a" });
  dispatcher.take({ id: "other", question, resumeKey: "b" });
  await until(() => "other" in answers);
  expect(answers).toEqual({ progress: "0", first: "1", during: "1", after: "1", other: "2" });
});

test("a request that no task handles is unsupported", async () => {
  const answers: QueryAnswer[] = [];
  const dispatcher = new QueryDispatcher([], async (answer) => answers.push(answer) > 0);
  dispatcher.take({ id: "q", question: { kind: "rehearse", runId: "r", moduleId: "shop" } });
  await until(() => answers.length > 0);
  expect(answers).toEqual([{ id: "q", outcome: "unsupported" }]);
});
