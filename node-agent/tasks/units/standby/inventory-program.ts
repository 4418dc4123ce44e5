/**
 * Answers the agent's requests about this node's files. This is a process of its own, because a
 * fenced mount blocks its readers, and because any user decides how much there is to read.
 */
import { hash } from "node:crypto";
import { setPriority } from "node:os";
import { describeError } from "#model/shared/describe-error.ts";
import { areaOf, InventoryCopy, treeOf } from "#model/units/standby/inventory.ts";
import type { Entry } from "#model/units/standby/manifest.ts";
import { readMounts } from "../../../platform/proc/mounts.ts";
import { packageStamp } from "../../system/package-database.ts";
import { fingerprintLines } from "./fingerprint.ts";
import { Inventory, type Surroundings } from "./inventory.ts";
import { accountStamp, LocalAccounts } from "./local-accounts.ts";

/** On a busy node, the refreshes take at most this share of the time. */
const REFRESH_SHARE = 0.01;
const PAUSE_MS_MAX = 20_000;

const [inventory, copy] = [new Inventory(), new InventoryCopy()];
const last = { stamp: "", accounts: "", scope: "", dueMs: 0, cursor: "", digest: "" };

async function refresh(scope: InventoryRequest["scope"], isFresh: boolean): Promise<void> {
  const startedMs = performance.now();
  if (!isFresh && startedMs < last.dueMs && JSON.stringify(scope) === last.scope) return;
  const accounts = accountStamp();
  if (accounts !== last.accounts) inventory.reader.accounts = await LocalAccounts.read();
  const stamp = `${await packageStamp()} ${inventory.reader.accounts.ids}`;
  inventory.refresh({ stamp, ...scope, mounts: readMounts() });
  const pauseMs = Math.min((performance.now() - startedMs) / REFRESH_SHARE, PAUSE_MS_MAX);
  // An idle process would keep the garbage of a whole walk.
  if (stamp !== last.stamp) globalThis.gc?.();
  Object.assign(last, {
    stamp,
    accounts,
    scope: JSON.stringify(scope),
    dueMs: startedMs + pauseMs,
  });
}

const digestOf = (entries: readonly Entry[]): string =>
  hash(
    "sha256",
    entries
      .map((one) => JSON.stringify({ ...one, changedAtMs: 0 }))
      .sort()
      .join(),
  ).slice(0, 12);

/** The entries that differ from their packages. */
function changedEntries(): Entry[] {
  copy.apply(inventory.changesSince(copy.cursor));
  return [...copy.entries.values()].filter(
    (one) => one.packaged !== "pristine" && one.type !== "empty",
  );
}

const HANDLERS = {
  changes: (cursor: string) => inventory.changesSince(cursor),
  cursor: (_: null) => `${inventory.cursor} ${inventory.foreign}`,
  lookUp: (paths: readonly string[]) => inventory.lookUp(paths),
  /** One digest for each tree, which is small enough for the control plane. */
  summary: (_: null) =>
    [...Map.groupBy(changedEntries(), ({ path }) => treeOf(path))].map(
      ([path, entries]): [string, string] => [path, digestOf(entries)],
    ),
  /** Of the software and the settings. */
  digest(_: null): string {
    const { cursor } = inventory;
    if (cursor !== last.cursor)
      last.digest = digestOf(changedEntries().filter(({ path }) => areaOf(path) !== "data"));
    last.cursor = cursor;
    return last.digest;
  },
  fingerprint: (paths: Parameters<typeof fingerprintLines>[0]) =>
    hash("sha256", fingerprintLines(paths, inventory.reader).sort().join("\n")).slice(0, 32),
};
export type InventoryHandlers = typeof HANDLERS;

export type InventoryRequest = {
  readonly kind: keyof InventoryHandlers;
  readonly input: unknown;
  readonly scope: Pick<Surroundings, "replicated" | "ignored">;
  readonly isFresh: boolean;
};

setPriority(10);
process.on("disconnect", () => process.exit());
process.on("message", async ({ kind, input, scope, isFresh }: InventoryRequest) => {
  try {
    if (kind !== "fingerprint") await refresh(scope, isFresh);
    process.send?.({ result: HANDLERS[kind](input as never) });
  } catch (error) {
    process.send?.({ error: describeError(error) });
  }
});
