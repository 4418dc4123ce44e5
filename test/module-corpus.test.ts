import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { loadModule } from "#model/module-file/load-module.ts";
import { HOSTILE_ARCHIVES } from "#model/module-file/testing/hostile-corpus.ts";

/** Limits on CPU time and memory growth for loading one archive. */
const [CPU_MS_MAX, RESIDENT_BYTES_MAX] = [2_000, 256 * 1024 * 1024];

/** Returns only the error kind, so that a failing assertion does not print a zip bomb. */
function errorKindOf(loaded: Awaited<ReturnType<typeof loadModule>>): string | null {
  if (loaded.ok) return null;
  return loaded.error.kind === "archive" ? loaded.error.error.kind : loaded.error.kind;
}

describe("hostile archives", () => {
  const originalDirectory = process.cwd();
  const folder = mkdtempSync(join(tmpdir(), "corpus-"));
  beforeAll(() => process.chdir(folder));
  afterAll(() => {
    process.chdir(originalDirectory);
    rmSync(folder, { recursive: true });
  });

  for (const { name, refusedAs, make } of HOSTILE_ARCHIVES) {
    test(`${name}: ${refusedAs ?? "accepted"}, nothing written`, async () => {
      const bytes = make();
      const residentBefore = process.memoryUsage.rss();
      const start = process.cpuUsage();
      const loaded = await loadModule(bytes);
      const { user, system } = process.cpuUsage(start);
      expect((user + system) / 1000).toBeLessThan(CPU_MS_MAX);
      expect(process.memoryUsage.rss() - residentBefore).toBeLessThan(RESIDENT_BYTES_MAX);
      expect(errorKindOf(loaded)).toBe(refusedAs);
      expect(readdirSync(folder)).toEqual([]);
      const message = loaded.ok ? "" : JSON.stringify(loaded.error);
      expect(message).not.toMatch(/[\p{Cc}\p{Cf}]/u);
    });
  }
});
