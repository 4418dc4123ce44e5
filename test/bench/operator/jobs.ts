/** Times each job through the CLI, on a new machine and on one with many files and a large file. */
import type { Job } from "#model/contract/jobs/jobs.ts";
import { serveRepository } from "../../site/apt-repository.ts";
import { Site } from "../../site/site.ts";
import { debianRoot } from "../../system/platforms/debian-root.ts";
import { prepareNodes, TestMachine } from "../../system/systemd/machine/test-machine.ts";
import { makeFiles } from "../cut-over.ts";
import { table } from "../statistics.ts";

export const JOBS_HELP = `npm run bench -- jobs [--files N] [--gib N] [--json]

  every job and module action, on a new machine and on one with N (200,000) files and N (4) GiB`;

type Size = Readonly<Record<"files" | "gib", number>>;
/** By command line: seconds, or why it failed. */
type Seconds = Map<string, number | string>;

const STEP_MS_MAX = 3_600_000;
const LEAVES_UNPROTECTED = /^(module stop|node drain) /;
const CONFIRMED = "--yes --confirm box";

/** The command lines in order, or why there are none. The type demands an entry for a new kind of job. */
const JOBS: Readonly<Record<Job["kind"] | "operations", readonly string[] | string>> = {
  operations: [
    "module switch box",
    "module restart box",
    "module stop box",
    "module start box",
    "replication verify box --wait",
    `replication resync box --full --node $SECONDARY ${CONFIRMED}`,
    "rehearse box",
  ],
  drill: ["drill box"],
  drain: ["node drain node1"],
  undrain: ["node undrain node1"],
  grow: ["module grow box $LARGER"],
  patch: ["patch --machine box --script /srv/step.sh"],
  rollout: ["rollout start --name box --clusters $CLUSTER --set start_timeout=9m --watch 1s"],
  schedule: ["backup enable box --to /srv/backups --every 24h"],
  backup: ["backup now box", "backup now box # again", "backup ls box"],
  verify: ["backup verify box"],
  restore: [
    "backup restore box --to /srv/one --path /etc/hostname",
    `backup restore box ${CONFIRMED}`,
  ],
  protect: "see npm run bench -- cut-over",
  upgrade: "needs an earlier release",
  move: "needs a third node",
  update: "waits for a cloud",
};

async function timeJobs({ files, gib }: Size, log: (text: string) => void): Promise<Seconds> {
  const root = await debianRoot(12, "minimal");
  const sizeGib = Math.ceil(1.2 * Math.max(gib + 0.5, files / 65_536 + 0.5));
  // A node also holds the backups, and the data that a restore replaces.
  const site = new Site({ root, diskMiB: (4 * sizeGib + 4) * 1024, commandMsMax: STEP_MS_MAX });
  const box = new TestMachine(site, "box", "10.77.0.50");
  const seconds: Seconds = new Map();
  try {
    await site.up();
    await prepareNodes(site, root);
    await serveRepository(site, ["restic", "fuse3"]);
    await site.onNodes("apt-get -q update; apt-get install -yqq restic fuse3");
    await box.create(`--set vip=${box.address}`, `${sizeGib}G`);
    await box.run(
      `mkdir /srv/files; ${makeFiles(files)}; head -c ${gib}G /dev/urandom >/srv/database; sync -f /`,
    );
    site.write("control", "/srv/step.sh", "#!/bin/sh\ntouch /etc/patched\n");
    const cluster: string = JSON.parse(await site.cli("status --json")).clusterId;
    let primary = await box.primary();
    for (const line of Object.values(JOBS).flatMap((one) => (typeof one === "string" ? [] : one))) {
      const command = line
        .replace("$SECONDARY", primary === "node1" ? "node2" : "node1")
        .replace("$LARGER", `${sizeGib + 1}G`)
        .replace("$CLUSTER", cluster);
      const startMs = performance.now();
      const { code, stdout, stderr } = await site.tryCli(command);
      // A job has ended for the user when the machine is Protected again.
      if (code === 0 && !LEAVES_UNPROTECTED.test(line)) {
        await site.cli("module wait box --health Protected --timeout 1h");
        primary = await box.primary();
      }
      const failure = `exit ${code}: ${`${stdout}${stderr}`.trim().split("\n").at(-1)}`;
      seconds.set(line, code === 0 ? (performance.now() - startMs) / 1000 : failure);
      log(`${files} files, ${gib} GiB: ${line}: ${seconds.get(line)}`);
    }
    return seconds;
  } finally {
    await site.down();
  }
}

export async function benchJobs(size: Size, print: (text: string) => void): Promise<object> {
  const small = await timeJobs({ files: 0, gib: 0 }, console.error);
  const large = await timeJobs(size, console.error);
  const notTimed = Object.entries(JOBS).filter(([, why]) => typeof why === "string");
  const jobs: { line: string; small: number; large: number }[] = [];
  for (const [line, one] of small) {
    const other = large.get(line) ?? "not run";
    if (typeof one === "string") notTimed.push([line, one]);
    else if (typeof other === "string") notTimed.push([line, other]);
    else jobs.push({ line, small: one, large: other });
  }
  const rows = jobs
    .toSorted((a, b) => b.large - a.large)
    .map(({ line, small, large }) => [
      line,
      ...[small, large, large / small].map((n) => n.toFixed(1)),
    ]);
  print(table([["", "s, new", `s, ${size.files} files and ${size.gib} GiB`, "ratio"], ...rows]));
  for (const [name, why] of notTimed) print(`not timed: ${name}: ${why}`);
  return { jobs, notTimed: Object.fromEntries(notTimed) };
}
