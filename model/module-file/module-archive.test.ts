import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { describe, expect, test } from "vitest";
import { cases } from "../testing/length.ts";
import { fc } from "../testing/random-cases.ts";
import { formatModuleError, loadModule } from "./load-module.ts";
import { CONFIGURATION_PATH, type ModuleFiles } from "./module-files.ts";
import { readModuleArchive } from "./read-module-archive.ts";
import { HOSTILE_ARCHIVES } from "./testing/hostile-corpus.ts";
import { rawZip } from "./testing/raw-zip.ts";
import { writeModuleArchive } from "./write-module-archive.ts";

const CONFIGURATION = '<safe><service mode="light"/></safe>';
const configEntry = (text: string) => ({ name: CONFIGURATION_PATH, data: Buffer.from(text) });
const FILES: ModuleFiles = [
  { path: "bin/start_both", mode: 0o755, bytes: Buffer.from("#!/bin/sh\n") },
  { path: CONFIGURATION_PATH, mode: 0o644, bytes: Buffer.from(CONFIGURATION) },
];
const hash = (bytes: Buffer) => createHash("sha256").update(bytes).digest("hex");
const digestOf = (files: ModuleFiles) =>
  JSON.stringify(files.map(({ path, bytes }) => [path, hash(Buffer.from(bytes))]));

describe("an archive", () => {
  test("survives a round trip with any file contents", async () => {
    const contents = fc.uint8Array({ maxLength: 5000 });
    await fc.assert(
      fc.property(contents, contents, async (first, second) => {
        const files: ModuleFiles = [
          { path: "bin/a", mode: 0o755, bytes: Buffer.from(first) },
          ...FILES,
          { path: "web/deep/er/b.dat", mode: 0o644, bytes: Buffer.from(second) },
        ];
        expect(await readModuleArchive(await writeModuleArchive(files))).toEqual({
          ok: true,
          value: files,
        });
      }),
      { numRuns: cases(20) },
    );
  });
  test("has the same bytes for every time zone and file order", async () => {
    const zone = process.env["TZ"];
    const hashes = new Set<string>();
    for (const timeZone of ["UTC", "Asia/Kathmandu", "America/St_Johns"]) {
      process.env["TZ"] = timeZone;
      hashes.add(hash(await writeModuleArchive(FILES)));
      hashes.add(hash(await writeModuleArchive(FILES.toReversed())));
    }
    if (zone === undefined) delete process.env["TZ"];
    else process.env["TZ"] = zone;
    expect(hashes.size).toBe(1);
  });
  test("normalizes modes to 0755 for executables and 0644 otherwise", async () => {
    const modeOf = async (mode: number, host?: number) => {
      const entry = { name: "bin/x", mode, ...(host === undefined ? {} : { host }) };
      const result = await readModuleArchive(rawZip([configEntry(CONFIGURATION), entry]));
      return result.ok && result.value.find(({ path }) => path === "bin/x")?.mode;
    };
    expect(await modeOf(0o100777)).toBe(0o755);
    expect(await modeOf(0o100700)).toBe(0o755);
    expect(await modeOf(0o100666)).toBe(0o644);
    expect(await modeOf(0o100400)).toBe(0o644);
    // Windows (host 0) stores no modes, so files in bin/ are made executable.
    expect(await modeOf(0, 0)).toBe(0o755);
  });
  test("may list its directories", async () => {
    const entries = [{ name: "conf/", mode: 0o040755 }, configEntry(CONFIGURATION)];
    expect(await readModuleArchive(rawZip(entries))).toMatchObject({ ok: true });
  });
  test("is rejected when truncated at any length", async () => {
    const archive = await writeModuleArchive(FILES);
    for (let length = 0; length < archive.length; length += 1) {
      expect((await readModuleArchive(archive.subarray(0, length))).ok).toBe(false);
    }
  });
  test("with one flipped bit is rejected or yields the same files", async () => {
    const archive = await writeModuleArchive(FILES);
    const expected = digestOf(FILES);
    for (let bit = 0; bit < archive.length * 8; bit += 1) {
      const flipped = Buffer.from(archive);
      flipped[bit >> 3] = (flipped[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      const result = await readModuleArchive(flipped);
      if (!result.ok) continue;
      // Unused fields such as timestamps may differ; names and contents may not.
      expect(digestOf(result.value), `bit ${bit}`).toBe(expected);
    }
  });
});

describe("a module", () => {
  const withVariable = (value: string) => {
    const user = `<user><var name="A" value="${value}"/></user>`;
    return rawZip([configEntry(`<safe><service mode="light">${user}</service></safe>`)]);
  };

  test("is loaded with its config, its warnings and the hash of its bytes", async () => {
    const archive = withVariable("%NONE%");
    const loaded = await loadModule(archive);
    expect(loaded).toMatchObject({
      ok: true,
      value: {
        config: { mode: "light" },
        sha256: hash(archive),
        warnings: [{ line: 1, column: 56 }],
      },
    });
  });
  test("expands variables from the node's environment", async () => {
    const archive = withVariable("%HERE%");
    expect(await loadModule(archive)).toMatchObject({ ok: true });
    expect(await loadModule(archive, { isOnNode: true })).toMatchObject({
      value: { config: { user: { vars: [{ value: "%HERE%" }] } } },
    });
    const environment = new Map([["HERE", "there"]]);
    expect(await loadModule(archive, { isOnNode: true, environment })).toMatchObject({
      value: { config: { user: { vars: [{ name: "A", value: "there" }] } } },
    });
  });
  test("whose configuration has an unknown encoding is refused", async () => {
    const data = Buffer.from(`<?xml version="1.0" encoding="none"?>${CONFIGURATION}`);
    const loaded = await loadModule(rawZip([{ name: CONFIGURATION_PATH, data }]));
    expect(loaded.ok ? "" : formatModuleError(loaded.error)).toMatch(/UTF-8|well-formed/u);
    const latin1 = Buffer.from(`<!-- \u00e9 -->${CONFIGURATION}`, "latin1");
    expect(await loadModule(rawZip([{ name: CONFIGURATION_PATH, data: latin1 }]))).toMatchObject({
      error: { error: { kind: "damaged" } },
    });
  });
  test("corpus has one valid archive, which comes first", () => {
    expect(HOSTILE_ARCHIVES.map(({ refusedAs }) => refusedAs === null).indexOf(true)).toBe(0);
    expect(HOSTILE_ARCHIVES.filter(({ refusedAs }) => refusedAs === null)).toHaveLength(1);
  });
});
