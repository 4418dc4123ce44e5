import { exec } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { fullWantedMarker } from "../change-log/incomplete-marker.ts";
import { canMount, TestPair, unwrap } from "../engine/testing/pair.ts";
import { readMountRecord } from "./mount-record.ts";

const shell = async (cwd: string, script: string): Promise<string> =>
  (await promisify(exec)(`set -e; cd ${cwd}; ${script}`)).stdout.trim();

const FILES = `mkdir -p a/tree0; cd a/tree0; mkdir one two logs
  for name in edited deleted renamed linked mode app one/file two/file logs/old; do echo $name > $name; done
  ln linked one/link; yes big | head -c 3000000 > big`;
const EDITS = `touch -r edited ../time; echo EDITED > edited; touch -r ../time edited
  rm deleted; mv renamed moved; echo LINKED > linked; chmod 600 mode; echo added > added
  for at in 0 2000000; do printf BIG | dd of=big bs=1 seek=$at conv=notrunc; done`;
const APPLICATION = "echo newer > app; rm logs/old";

describe.skipIf(!canMount)(
  "changes while stopped (needs root and FUSE)",
  { timeout: 60_000 },
  () => {
    let pair: TestPair;

    beforeEach(async () => {
      pair = new TestPair();
      await shell(pair.folder, FILES);
      await pair.open();
      await pair.attach();
      await pair.b.close();
      await pair.a.close();
    });
    afterEach(() => pair.close());

    /** Restarts both nodes and resyncs. Returns `path:first line` of each file set aside. */
    async function resync(
      kind: string,
      application: string,
      beneathMount = "true",
    ): Promise<string[]> {
      const state = join(pair.b.folder, "state");
      await pair.reopen("a");
      await pair.reopen("b");
      pair.a.holdLease(2);
      await unwrap(pair.a.engine.serve({ epoch: 2, ackBy: "none" }));
      await shell(pair.a.tree(), application);
      await shell(pair.b.real(), beneathMount);
      await pair.attach(2);
      expect(pair.differences()).toEqual([]);
      const last = pair.a.events.findLast((event) => event.kind === "resyncProgress");
      expect(last?.progress.comparison?.kind).toBe(kind);
      const kept = await shell(state, "cd aside/*/1 || exit 0; grep -rm1 ''");
      return kept.split("\n").filter(Boolean).sort();
    }

    test("the application's own changes set nothing aside", async () => {
      expect(await resync("delta", `${APPLICATION}; ${EDITS}`)).toEqual([]);
    });

    test("edits on the secondary are set aside and repaired", async () => {
      await shell(pair.b.tree(), EDITS);
      expect(await resync("delta", APPLICATION)).toEqual([
        "added:added",
        "big:BIG",
        "edited:EDITED",
        "linked:LINKED",
        "moved:renamed",
        "one/link:LINKED",
      ]);
    });

    test("edits on the primary are replicated, and the previous versions set aside", async () => {
      await shell(pair.a.tree(), EDITS);
      expect(await resync("delta", APPLICATION)).toEqual([
        "big:big",
        "deleted:deleted",
        "edited:edited",
        "linked:linked",
        "one/link:linked",
        "renamed:renamed",
      ]);
    });

    test(
      "directories that swapped names are repaired although no file changed",
      EXTRA,
      async () => {
        await shell(pair.b.tree(), "mv one three; mv two one; mv three two");
        expect(await resync("delta", "true")).toContain("one/file:two/file");
      },
    );

    test("a clock step while stopped makes the resync full", EXTRA, async () => {
      const state = join(pair.a.folder, "state");
      const mountRecord = readMountRecord(state);
      const clockOffsetMs = (mountRecord?.clockOffsetMs ?? 0) - 1000;
      writeFileSync(join(state, "coverage"), JSON.stringify({ ...mountRecord, clockOffsetMs }));
      expect(await resync("full", "echo newer > app")).toEqual([]);
    });

    /** The secondary cannot tell whether `script` ran before or after its mount ended. */
    async function runAroundUnmount(script: string): Promise<void> {
      const state = join(pair.b.folder, "state");
      const lastSeenMs = Date.now();
      await shell(pair.b.tree(), `sleep 0.05; ${script}`);
      const record = { ...readMountRecord(state), lastSeenMs, closedMs: Date.now() + 1 };
      writeFileSync(join(state, "coverage"), JSON.stringify(record));
    }

    test(
      "a file that only gained a hard link just before a crash is not set aside",
      EXTRA,
      async () => {
        await runAroundUnmount("ln linked logs/new");
        expect(await resync("delta", "ln linked logs/new")).toEqual([]);
      },
    );

    test("a new hard link does not hide an edit on the stopped primary", EXTRA, async () => {
      await runAroundUnmount("ln linked logs/new");
      await shell(pair.a.tree(), "echo LINKED > linked");
      expect(await resync("delta", "ln linked logs/new")).toContain("linked:linked");
    });

    test("a hard-linked file that was edited just after a crash is set aside", EXTRA, async () => {
      await runAroundUnmount("echo mine > linked");
      expect(await resync("delta", "rm logs/old")).toEqual(["linked:mine", "one/link:mine"]);
    });

    test("an edit survives when the application renames or deletes its directory", async () => {
      await shell(pair.b.tree(), "echo mine > two/file; echo mine > logs/old");
      expect(await resync("delta", "mv two three; rm -r logs")).toEqual([
        "logs/old:mine",
        "two/file:mine",
      ]);
    });

    test("a full resync sets aside edits on both nodes and unexplained differences", async () => {
      fullWantedMarker(join(pair.b.folder, "state")).set();
      await shell(pair.b.tree(), "echo second > edited");
      await shell(pair.a.tree(), "echo first > edited; echo first > mode");
      expect(
        await resync("full", "echo newer > app", "echo rot > renamed; echo new > stray"),
      ).toEqual(["edited:second", "mode:mode", "renamed:rot", "stray:new"]);
    });
  },
);
