import { expect, test } from "vitest";
import type { BackupStatus } from "#model/contract/jobs/backups.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { backupWarning } from "./doctor-command.ts";

function warningOf(state: BackupStatus["state"], error: string | null = null): string[] {
  const backup = { state, error, last: null };
  const module = { id: "shop", configuration: { mode: "mirror" }, backup } as ModuleView;
  return backupWarning(module, { findings: [], atMs: 0 });
}

test("doctor warns of backups that fail or are late", () => {
  expect(warningOf("failed", "no space")).toEqual([
    "shop has no current backup: no space -> mirrorfarm backup now shop",
  ]);
  expect(warningOf("late")).toEqual([expect.stringContaining("no backup yet")]);
  expect(warningOf("current")).toEqual([]);
});
