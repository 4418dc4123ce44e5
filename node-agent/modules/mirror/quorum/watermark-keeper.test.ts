import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { NO_WATERMARKS } from "#model/quorum/watermarks.ts";
import { WatermarkKeeper } from "./watermark-keeper.ts";

test.each(["the save ends", "the limit passes"])("closing waits until %s", async (end) => {
  const save = Promise.withResolvers<void>();
  const after = vi.fn((_ms: number, _fire: () => void) => ({ cancel: vi.fn() }));
  const keeper = new WatermarkKeeper({
    timers: { after },
    store: { writeWatermarks: () => save.promise },
    log: vi.fn(),
    counters: vi.fn(),
    post: vi.fn(),
  });
  keeper.save(NO_WATERMARKS);
  const closed = keeper.close();
  expect(await Promise.race([closed, nextTurn("waiting")])).toBe("waiting");
  if (end === "the save ends") save.resolve();
  else after.mock.lastCall?.[1]();
  await expect(closed).resolves.toBeUndefined();
});

test("a reopened engine's writes are counted if its counters equal those of the previous one", async () => {
  const same = { operationsSubmitted: 4, requestsPending: 0, changesAlone: 2, bytesAlone: 11 };
  const [counters, post] = [vi.fn(), vi.fn()];
  const keeper = new WatermarkKeeper({
    timers: { after: vi.fn() },
    store: { writeWatermarks: vi.fn() },
    log: vi.fn(),
    counters,
    post,
  });
  for (const reading of [same, same, undefined, same]) {
    counters.mockReturnValueOnce(reading);
    await keeper.poll();
  }
  const counted = { kind: "filesChanged", alone: { changes: 2, bytes: 11 } };
  expect(post.mock.calls.flat()).toEqual([counted, counted]);
});
