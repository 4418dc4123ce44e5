import type { Collection } from "../../state/collection.ts";
import { StoreError } from "../../state/ports.ts";
import { EVERYWHERE } from "../../state/records.ts";

const PASSES_MAX = 10;

/**
 * Repeats until nothing changes, to cover write conflicts and new records. If `decide` returns
 * null, the record is deleted.
 */
export async function rewrite<T>(
  collection: Collection<T>,
  decide: (value: T) => T | null,
): Promise<void> {
  for (let pass = 0; pass < PASSES_MAX; pass += 1) {
    const writes = (await collection.list(EVERYWHERE)).flatMap(({ id, version, value }) => {
      const next = decide(value);
      if (next === null) return [collection.remove(EVERYWHERE, id, version)];
      return next === value ? [] : [collection.write(EVERYWHERE, id, version, next)];
    });
    if (writes.length === 0) return;
    await Promise.all(writes);
  }
  throw new StoreError("notApplied", "too many concurrent updates to users and API keys");
}
