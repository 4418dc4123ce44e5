/** The file system and its durability on Debian's kernels, with one boot of each. */
// @module-tag part
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { longUnless, ROUNDS } from "#model/testing/length.ts";
import { bundlePrograms } from "../../../packaging/bundle.ts";
import { ROOT } from "../../../packaging/sources.ts";
import { NODE } from "../../site/site.ts";
import { DURABILITY_FILES } from "../operations/durable-writes.ts";
import { KERNELS } from "./debian-root.ts";
import { EMULATED_MS_MAX, GUEST, type Guest } from "./guest.ts";
import type { PosixResult } from "./posix-main.ts";
import { createCluster, useGuest, waitUntilProtected } from "./use-guest.ts";

const PROGRAMS = [
  "test/system/platforms/posix-main.ts",
  "test/system/posix/calls/actor-process.ts",
  "test/system/posix/serve-process.ts",
  "test/system/operations/durable-writes.ts",
  "node-agent/storage/fuse/blocking-thread.ts",
];
/** Only every Nth POSIX case runs, because all of them take about 15 minutes on each kernel. */
const CASE_STRIDE = Math.ceil(8 / ROUNDS);
const CASES = "test/system/posix/cases";
/** Only the writeback cache changes the kernel's behavior. `disk` is the sync mode with the weakest guarantee. */
const MODULES = { disk: 'sync="disk"', writeback: 'sync="disk" writeback="on"' };

async function createWithTests(guest: Guest): Promise<void> {
  await bundlePrograms(PROGRAMS, guest.testsFolder);
  cpSync(join(ROOT, CASES), join(guest.testsFolder, CASES), { recursive: true });
  writeFileSync(join(guest.testsFolder, "package.json"), '{"type":"module"}');
  await guest.create("");
}

// A sync(2) by another test would save the control file, and an emulated guest needs a whole core.
for (const [version, release] of KERNELS)
  describe(`Linux ${version} (runs alone)`, longUnless(version === "5.10"), () => {
    const machines = useGuest(release, createWithTests);

    test("POSIX calls behave as on ext4, with cold caches", async () => {
      const { guest } = machines;
      const kernel = await guest.run("uname -r");
      expect(kernel.split(".", 2).join(".")).toBe(version);
      const output = await guest.run(
        `${NODE} /opt/tests/test/system/platforms/posix-main.js ${CASE_STRIDE}`,
        3 * EMULATED_MS_MAX,
      );
      console.log(kernel, output);
      const { cases, findings, faults }: PosixResult = JSON.parse(output.split("\n").at(-1) ?? "");
      expect(cases).toBeGreaterThan(450 / CASE_STRIDE);
      expect(findings).toEqual({});
      expect(faults).toEqual([]);
    });

    // One power cut for each module: on a slow host, the calls of both would outlast the flush interval.
    test("every durability call survives a power cut of both nodes", async () => {
      const { site, guest } = machines;
      await createCluster(machines);
      const started: string[] = [];
      for (const [name, settings] of Object.entries(MODULES)) {
        if (!guest.isOn) await guest.boot();
        await site.on("node1", `mkdir /srv/${name}`);
        await guest.run(`mkdir /srv/${name} /run/beneath
        head -c 4096 /dev/zero | tee /srv/${name}/{${DURABILITY_FILES}} >/dev/null; sync`);
        await site.install(name, {
          rfs: `<rfs ${settings}><replicated dir="/srv/${name}"/></rfs>`,
        });
        await site.cli(`module start ${name} --data-from ${GUEST} --no-wait`);
        started.push(name);
        for (const each of started.toReversed()) await waitUntilProtected(site, each);
        const durations = await guest.run(`mount --bind --make-private -o ro /srv /run/beneath
        echo 3 > /proc/sys/vm/drop_caches
        ${NODE} /opt/tests/test/system/operations/durable-writes.js /srv/${name}`);
        await Promise.all([guest.kill(), site.powerOff("node1")]);
        console.log(durations);

        await site.boot("node1");
        const listLostWrites = `grep -L N ${name}/{${DURABILITY_FILES}}`;
        const unsynced = `${name}/unsynced`;
        expect.soft((await guest.inspectDisk(`cd srv; ${listLostWrites}`)).trim()).toBe(unsynced);
        expect(await site.on("node1", `cd /srv; ${listLostWrites}`)).toBe(unsynced);
      }
    });
  });
