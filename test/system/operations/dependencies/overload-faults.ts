import { expect } from "vitest";
import { confineCpu, confineMemory, type Release } from "../../../lab/confine.ts";
import type { DependencyFault, TestCase } from "./dependency-fault.ts";

const CORES = 0.5;
const FREE_BYTES = 300 * 2 ** 20;
const BUSY_LOOPS = "for n in $(seq 20); do while :; do :; done & done; wait";
/** Keeps the kernel reclaiming pages, and calls the OOM killer again and again. */
const MEMORY_HOG = `echo 1000 >/proc/self/oom_score_adj; ulimit -v 2000000
  truncate -s 1G /srv/sparse
  while :; do tail /dev/zero; timeout 3 sh -c 'while cat /srv/sparse; do :; done' >/dev/null; done`;

const releases: Release[] = [];
let journalOffset = 0;

async function startLoad({ site, node }: TestCase, script: string): Promise<void> {
  journalOffset = site.journal(node).length;
  releases.push(confineCpu(site.machine(node), CORES));
  site.write(node, "/run/load.sh", script);
  await site.on(node, "systemd-run --unit load --collect -p OOMPolicy=continue sh /run/load.sh");
}

async function repair({ site, node }: TestCase): Promise<void> {
  await site.tryOn(node, "systemctl stop load; rm -f /srv/sparse");
  for (const release of releases.splice(0)) await release();
}

async function expectUndisturbedReload({ site, node, event }: TestCase): Promise<void> {
  if (event !== "agent reloaded") return;
  expect(site.journal(node).slice(journalOffset)).not.toMatch(
    /lease expired|fence lifted|to ALONE/,
  );
}

/** Beside other tests, the machine lacks the CPU share that these faults assume. */
export const OVERLOAD_FAULTS: readonly DependencyFault[] = [
  {
    name: "CPU overloaded",
    releaseEvents: ["agent reloaded"],
    inject: (testCase) => startLoad(testCase, BUSY_LOOPS),
    repair,
    cleanUp: expectUndisturbedReload,
    statusMessage: /CPUs are overloaded/,
  },
  {
    name: "memory exhausted",
    inject(testCase) {
      releases.push(confineMemory(testCase.site.machine(testCase.node), FREE_BYTES));
      return startLoad(testCase, MEMORY_HOG);
    },
    repair,
    statusMessage: /memory is running out/i,
  },
];
