import { execFile } from "node:child_process";
import { promises as fs, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { ComparisonResult } from "#model/contract/status/comparison.ts";
import { ok } from "#model/shared/result.ts";
import { partUnless } from "#model/testing/length.ts";
import type { Outcome } from "../../platform/reports/outcome.ts";
import { removeComparison } from "../change-log/incomplete-marker.ts";
import { writeComparison } from "../engine/comparison-file.ts";
import { canMount, type TestNode, TestPair, unwrap } from "../engine/testing/pair.ts";
import type { OpenOptions } from "../engine-port.ts";
import { type RepairJob, runRepair } from "./run-repair.ts";

const CACHED: Partial<OpenOptions> = { syncMode: "disk", cachesWrites: true };
const FUNCTIONS = `fill() { head -c $2 /dev/zero | tr '\\0' A >$1; }
  put() { printf $3 | dd of=$1 bs=1 seek=$2 conv=notrunc status=none; }
  rot() { time=$(stat -c %y $1); put $1 $2 X; touch -d "$time" $1; }
  xattr() { python3 -c "import os; os.setxattr('$1', '$2', b'1')"; }`;
const FILES = `for name in rotten short long; do fill $name 400000; done; ln rotten link
  for name in small emptied owned lost retyped; do echo $name >$name; done; xattr owned user.good
  mkdir -p folder/below; echo deep >folder/below/file; ln -s small symlink`;
const DAMAGE = `rot rotten 200000; rot small 2; truncate -s 150000 short; echo more >>long; : >emptied
  chown 5:5 owned; chmod 600 owned; xattr owned user.bad; rm -r lost folder retyped; mkdir retyped
  echo stray >stray; ln -sfn elsewhere symlink`;
const DIGEST = `find . -mindepth 1 ! -type d -printf '%p %y %m %U %n %s %T@ %l\\n' -type f -exec md5sum {} + | sort`;

let pair: TestPair;
let lastResult: ComparisonResult;

async function shell(directory: string, script: string): Promise<string> {
  return (await promisify(execFile)("bash", ["-ec", `${FUNCTIONS}\ncd ${directory}\n${script}`]))
    .stdout;
}

async function write(script: string): Promise<void> {
  await shell(pair.a.tree(), script);
  await unwrap(pair.a.engine.flush());
}

async function verify(): Promise<ComparisonResult> {
  pair.a.events.length = 0;
  await unwrap(pair.a.engine.startComparison({ epoch: 1, bytesPerSecond: null }));
  const event = await pair.a.waitFor("comparisonEnded", 50_000);
  if (event.kind !== "comparisonEnded" || event.result === null)
    throw new Error(JSON.stringify(event));
  lastResult = event.result;
  return lastResult;
}

async function resync(duringOutage = ":"): Promise<boolean> {
  await unwrap(pair.a.engine.acknowledgeAlone(1));
  await shell(pair.a.tree(), duringOutage);
  pair.a.events.length = 0;
  await unwrap(pair.a.engine.startResync({ epoch: 1 }));
  await pair.a.waitFor("attached", 50_000);
  await unwrap(pair.a.engine.requirePeer(1));
  return true;
}

/** `afterStaging` runs between the first round's comparison and its changes. */
function repair(
  from: RepairJob["from"],
  paths: string[],
  afterStaging = async (): Promise<unknown> => null,
): Promise<Outcome> {
  const pending = [afterStaging];
  return runRepair({
    moduleId: "test",
    stateDirectory: join(pair.a.folder, "state"),
    directories: [pair.a.tree()],
    paths: paths.map((path) => join(pair.a.tree(), path)),
    from,
    resync,
    compare: async () => {
      const result = await verify();
      await pending.pop()?.();
      return ok(result);
    },
  });
}

/** The writeback cache has times of its own. */
const withoutTimes = (digest: string): string => digest.replace(/ \d+\.\d+ /g, " ");

const setAside = (node: TestNode, path: string): string[] =>
  globSync(join(node.folder, "state/aside/*/1", path)).map((copy) => readFileSync(copy, "latin1"));

const byteOnBoth = (path: string, offset: number): string =>
  [pair.a, pair.b].map((node) => readFileSync(join(node.real(), path), "latin1")[offset]).join("");

for (const options of [{}, CACHED])
  describe.skipIf(!canMount)(
    `damaged files, with options ${JSON.stringify(options)} (needs root and FUSE)`,
    partUnless(options !== CACHED),
    () => {
      beforeAll(async () => {
        pair = new TestPair();
        await pair.open({ options });
        await pair.attach();
      });
      afterAll(() => pair.close());

      test("both versions survive the application's changes, a resync and later verifications", async () => {
        await write(
          "mkdir kept; for n in $(seq 12); do fill kept/$n 200000; done; ln kept/1 kept/1b",
        );
        await shell(pair.a.real(), "for n in $(seq 12); do rot kept/$n 0; done");
        expect(await verify()).toMatchObject({ differences: 12, unkept: 0 });
        await verify();
        await write("cp kept/2 copy; mv copy kept/2; echo new >kept/3; rm kept/4");
        await resync("mv kept moved");
        expect(await verify()).toMatchObject({ differences: 0 });
        expect(setAside(pair.b, "kept/*").map((text) => /^A{200000}$/.test(text))).toEqual(
          Array(12).fill(true),
        );
        expect(setAside(pair.a, "kept/*").map((text) => text[0])).toEqual(Array(12).fill("X"));
      });

      test("many files that only the secondary has are all set aside", async () => {
        await write("mkdir many");
        await shell(pair.b.real(), "for n in $(seq 20); do echo $n >many/$n; done");
        await verify();
        await resync("rmdir many");
        expect(setAside(pair.b, "many/*")).toHaveLength(20);
      });

      test("a resync sets aside what a verification could not", async () => {
        const state = join(pair.b.folder, "state");
        await write("mkdir unkept; fill unkept/file 200000");
        await shell(pair.a.real(), "rot unkept/file 0");
        const result = {
          files: 1,
          bytes: 1,
          durationMs: 1,
          first: [],
          differences: 1,
          unsettled: 0,
        };
        writeComparison(state, {
          id: "schedule",
          endedAtMs: 0,
          outcome: "different",
          text: "",
          result,
          isMended: false,
        });
        await resync("mv unkept renamed");
        removeComparison(state);
        expect(setAside(pair.b, "unkept/file").map((text) => text[0])).toEqual(["A"]);
      });

      test.each(["primary", "secondary"] as const)(
        "every kind of difference is repaired from the %s",
        async (from) => {
          const damaged = from === "primary" ? pair.b : pair.a;
          await write(`mkdir ${from}; cd ${from}; ${FILES}`);
          const expected = await shell(join(pair.a.real(), from), DIGEST);
          await shell(join(damaged.real(), from), DAMAGE);
          const outcome = await repair(from, [from]);
          expect(outcome.outcome, outcome.text).toBe("done");
          expect(await shell(join(pair.a.real(), from), DIGEST)).toBe(expected);
          expect(withoutTimes(await shell(join(pair.a.tree(), from), DIGEST))).toBe(
            withoutTimes(expected),
          );
          expect(pair.differences()).toEqual([]);
          expect(setAside(damaged, `${from}/small`)).toEqual(["smXll\n"]);
          expect(setAside(damaged, `${from}/stray`)).toContain("stray\n");
        },
      );

      test("an open file gets the repaired bytes, and keeps writes made before and during the repair", async () => {
        await write("fill busy 400000; sync busy; dd if=busy iflag=nocache count=0 status=none");
        await shell(pair.a.real(), "rot busy 10; rot busy 300000");
        await using file = await fs.open(join(pair.a.tree(), "busy"), "r+");
        const read = async (offset: number): Promise<string> =>
          `${(await file.read(Buffer.alloc(1), 0, 1, offset)).buffer}`;
        expect(await read(10)).toBe("X");
        await verify();
        await file.write("B", 150_000);
        expect(await repair("secondary", ["busy"], () => file.write("C", 300_001))).toMatchObject({
          outcome: "done",
        });
        expect(await Promise.all([10, 150_000, 300_001].map(read))).toEqual(["A", "B", "C"]);
        expect(byteOnBoth("busy", 300_001)).toBe("CC");
        // The writeback cache rewrites the whole page, including its damaged byte.
        if (options !== CACHED) expect(byteOnBoth("busy", 300_000)).toBe("AA");
      });

      test("a file that the application replaces or extends during the repair keeps the new content", async () => {
        await write("echo old >replaced; echo old >extended; echo new >next");
        await shell(pair.b.real(), "rot replaced 0; truncate -s 2 extended");
        await repair("primary", ["replaced", "extended"], () =>
          write("mv next replaced; echo new >>extended"),
        );
        expect(await shell(pair.b.real(), "cat replaced extended")).toBe("new\nold\nnew\n");
        expect(pair.differences()).toEqual([]);
      });

      test.each(["rm reused", "touch next; mv next reused"])(
        "a new file that gets the damaged file's inode number after `%s` is not patched",
        async (deletion) => {
          await write("fill reused 400000; sync reused");
          await shell(pair.b.real(), "rot reused 300000");
          await repair("primary", ["reused"], () =>
            write(`inode=$(stat -c %i reused); ${deletion}
            for n in $(seq 100); do echo new >new$n; [ $(stat -c %i new$n) != $inode ] || break; done
            mv new$n reused; rm -f new*`),
          );
          expect(await shell(pair.a.tree(), "wc -c <reused")).toBe("4\n");
        },
      );

      test("a file that the application moves into a directory that the repair removes is not deleted", async () => {
        await write("mkdir inbox; echo text >letter; sync letter");
        await shell(pair.b.real(), "rmdir inbox");
        const outcome = await repair("secondary", ["inbox"], async () => {
          await unwrap(pair.a.engine.acknowledgeAlone(1));
          await shell(pair.a.tree(), "mv letter inbox");
        });
        expect(byteOnBoth("inbox/letter", 0)).toBe("tt");
        expect(outcome.text).toContain("it changed during the repair");
      });

      test("a file that the application creates while its directory is being removed is not deleted", async () => {
        await write("mkdir -p spool/{a,b}; touch spool/{a,b}/{1..30}");
        await shell(pair.b.real(), "rm -r spool");
        const delivery = shell(
          pair.a.real(),
          `until set -- spool/*/*; [ $# -lt 60 ] || [ $SECONDS -gt 50 ]; do sleep 0.002; done
        set -- spool/a/*; new=spool/a/new; [ $# = 30 ] || new=spool/b/new
        if echo >${pair.a.tree()}/$new; then echo $new; fi`,
        );
        await repair("secondary", ["spool"]);
        const delivered = (await delivery).split("\n").filter(Boolean);
        expect(globSync("spool/*/new", { cwd: pair.a.real() }).sort()).toEqual(delivered);
      });

      test("other differences stay, and a renamed one makes the result partial", async () => {
        await write("echo AA | tee one two three");
        await shell(pair.b.real(), "rot one 0; rot two 0; rot three 0");
        await verify();
        await repair("primary", ["one"]);
        expect([byteOnBoth("one", 0), byteOnBoth("two", 0)]).toEqual(["AA", "AX"]);
        expect([lastResult.differences, lastResult.isPartial]).toEqual([2, undefined]);
        await write("mv three four");
        await repair("primary", ["two"]);
        expect([lastResult.differences, lastResult.isPartial]).toEqual([0, true]);
      });

      test.each([
        [["four", "../outside"], "is not a valid path in"],
        [["four", "typo"], "typo: it exists on neither node"],
        [["one"], "nothing to repair"],
      ])("a repair of %j is refused and changes nothing", async (paths, text) => {
        expect(await repair("secondary", paths)).toEqual({
          outcome: "refused",
          text: expect.stringContaining(text),
        });
        expect(byteOnBoth("four", 0)).toBe("AX");
      });
    },
  );
