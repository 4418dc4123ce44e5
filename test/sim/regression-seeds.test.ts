import { expect, test } from "vitest";
import { runBatch } from "./batch.ts";
import { SHORT_BATCH } from "./testing/short-batch.ts";

test.each([
  [771275, "a restored snapshot never matches the durable point of a later attachment"],
  [771377, "messages to the heartbeat thread keep their order across a hypervisor pause"],
  [1600282, "queued maintenance commands are each checked when they complete"],
])("seed %i: %s", async (first) => {
  const { violations } = await runBatch({ ...SHORT_BATCH, first, seeds: 1 });
  expect(violations).toEqual([]);
});
