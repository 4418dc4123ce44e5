import { expect, test } from "vitest";
import { memoryRecordStore } from "../testing/memory-store.ts";
import { prefetchingStore } from "./prefetching-store.ts";

const key = { partition: "witness/prod", id: "shop" };

test.each(["read", "list"])(
  "a prefetched %s is reused within its request until a write conflict",
  async (kind) => {
    const store = memoryRecordStore("store-1");
    const { records, prefetch } = prefetchingStore(store);
    const start = () => [kind === "read" ? records.read(key) : records.list(key.partition)];
    const text = async () => (await records.read(key))?.text;
    await store.write(key, 0, "old");
    await prefetch(start, async () => {
      await store.write(key, 1, "new");
      expect(await text()).toBe("old");
      expect(await prefetch(start, text)).toBe("new");
      expect(await records.write(key, 1, "stale")).toBe(false);
      expect(await text()).toBe("new");
    });
  },
);
