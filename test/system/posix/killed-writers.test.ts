/**
 * Kills programs during a write, fsync or rename. Both copies must stay equal, and each operation
 * must be atomic, as on a local disk.
 */
import { execFile, spawn } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ROUNDS, shortOrLong } from "#model/testing/length.ts";
import { KillablePair } from "./differential/killable-pair.ts";
import { copyDifferences } from "./differential/run.ts";
import { temporaryFolder, whyNotRun } from "./served-directory.ts";

const skipReason = whyNotRun();
const KILLS = shortOrLong(200, 10_000 * ROUNDS);
const WRITERS = 4;
const KILLS_PER_COMPARISON = 40;
/** The most calls before a writer is killed: two iterations of its loop. */
const CALLS_MAX = 10;
const KILL_MS_MAX = 500;
const FILE_BYTES = 300_000;
/** Divides a page: a kill can end a write at a page boundary, on ext4 as on the mount. */
const RECORD_BYTES = 128;

/**
 * Replaces a file and appends a record in a loop. A long run starts 10,000 writers, so this uses
 * Perl, which starts in milliseconds and ships with every Debian.
 */
const WRITER = `
use Fcntl; use IO::Handle;
my $id = $ARGV[0];
for (my $n = $$; ; $n++) {
  my $letter = chr(97 + $n % 26);
  sysopen(my $new, "new$id", O_WRONLY|O_CREAT|O_TRUNC) or die; syswrite(STDOUT, ".");
  syswrite($new, $letter x ${FILE_BYTES}); syswrite(STDOUT, ".");
  $new->sync; close $new; syswrite(STDOUT, ".");
  rename("new$id", "file$id") or die; syswrite(STDOUT, ".");
  sysopen(my $log, "log$id", O_WRONLY|O_CREAT|O_APPEND) or die;
  syswrite($log, $letter x ${RECORD_BYTES}); close $log; syswrite(STDOUT, ".");
}`;

async function killOne(folder: string, id: number): Promise<void> {
  const writer = spawn("perl", ["-e", WRITER, `${id}`], {
    cwd: folder,
    stdio: ["ignore", "pipe", "inherit"],
  });
  let callsLeft = 1 + Math.floor(Math.random() * CALLS_MAX);
  writer.stdout.on("data", (dots: Buffer) => {
    callsLeft -= dots.length;
    if (callsLeft <= 0) writer.kill("SIGKILL");
  });
  const ended = new Promise((resolve) => writer.once("exit", (_, signal) => resolve(signal)));
  expect(await ended).toBe("SIGKILL");
}

function partialFiles(folder: string): string[] {
  return readdirSync(folder).filter((name) => {
    const bytes = readFileSync(path.join(folder, name));
    const isUniform = (from: number, length: number) =>
      bytes.subarray(from, from + length).every((byte) => byte === bytes[from]);
    if (name.startsWith("file")) return bytes.length !== FILE_BYTES || !isUniform(0, FILE_BYTES);
    if (!name.startsWith("log")) return false;
    const records = Array.from({ length: bytes.length / RECORD_BYTES }, (_, at) => at);
    return (
      bytes.length % RECORD_BYTES !== 0 ||
      !records.every((at) => isUniform(at * RECORD_BYTES, RECORD_BYTES))
    );
  });
}

describe.skipIf(skipReason !== null)(`${KILLS} killed writers ${skipReason ?? ""}`, () => {
  let folder: ReturnType<typeof temporaryFolder>;
  let pair: KillablePair;

  beforeAll(async () => {
    folder = temporaryFolder();
    pair = new KillablePair(folder.path);
    await pair.open();
  });
  afterAll(async () => {
    await pair.close();
    folder.remove();
  });

  test(
    "leave two equal copies and no partial operation",
    async () => {
      const written = path.join(pair.primary.tree, "written");
      // In a child, because this process relays the replication link and would deadlock.
      await promisify(execFile)("mkdir", [written]);
      for (let killed = 0; killed < KILLS; killed += KILLS_PER_COMPARISON) {
        const kills = async (id: number) => {
          for (let n = 0; n < KILLS_PER_COMPARISON / WRITERS; n += 1) await killOne(written, id);
        };
        await Promise.all(Array.from({ length: WRITERS }, (_, id) => kills(id)));
        expect(await copyDifferences(pair, "written")).toEqual([]);
        expect(partialFiles(path.join(pair.primary.backing, "written"))).toEqual([]);
      }
      expect(readdirSync(path.join(pair.primary.backing, "written"))).toContain("log0");
      expect(await pair.faults()).toEqual([]);
    },
    60_000 + KILLS * KILL_MS_MAX,
  );
});
