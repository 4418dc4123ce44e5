/** Runs one rehearsal on a secondary: opens a snapshot, starts the copy's unit, and watches both. */

import { existsSync } from "node:fs";
import { mkdir, readFile, statfs, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { serialize } from "node:v8";
import { isMachine } from "#model/machine/machine-status.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { readMemory } from "../../platform/proc/host-load.ts";
import { systemctl, systemdRun } from "../../platform/systemd/tools.ts";
import type { MountedSnapshot } from "../../storage/engine-port.ts";
import { type CopyLimits, limitsOf, MEMORY_RESERVE_BYTES, unitProperties } from "./copy-limits.ts";
import { listeningServices } from "./listening-services.ts";
import {
  CHANGE_MS_MAX,
  CopyStatus,
  PLAN_FILE,
  REHEARSAL_UNIT,
  type RehearsalPlan,
  STATUS_FILE,
  type Verdict,
} from "./rehearsal-plan.ts";
import type { RehearsedMirror } from "./start-evidence.ts";

const PROGRAM = join(import.meta.dirname, "copy-main.ts");
const POLL_MS = 100;
/** The runner ends a slow start by itself. This covers a copy that hangs. */
const BOOT_MS_MAX = 15 * 60_000;

type Scenario = Pick<RehearsalPlan, "restored" | "change">;

export type RehearsalWatch = {
  /** Why the rehearsal must end now, or null. */
  whyEnd(): string | null;
  /** Called once the start has a result, and when the copy must end. The copy stays while this returns true. */
  keeps(status: CopyStatus): boolean;
};

export const skipped = (text: string): Verdict => ({ state: "skipped", text });

const availableMemory = (): number => readMemory()?.availableBytes ?? 0;
const stopCopy = (): Promise<unknown> => systemctl.run(["stop", REHEARSAL_UNIT]);

export async function runRehearsal(
  mirror: RehearsedMirror,
  scenario: Scenario,
  watch: RehearsalWatch,
): Promise<Verdict> {
  if (readOrEmpty("/sys/fs/selinux/enforce") === "1")
    return skipped("SELinux is enforcing, and the copy's files would have no labels");
  const { bavail, bsize } = await statfs(mirror.watched.folder);
  const limits = limitsOf({ memoryBytes: availableMemory(), diskBytes: bavail * bsize });
  if (!limits.ok) return skipped(limits.error);
  const { engine } = mirror.module.data;
  if (engine === null) return skipped("the module's data is not open");
  await stopCopy();
  const snapshot = await engine.openSnapshot();
  if (!snapshot.ok) return skipped(snapshot.error);
  const verdict = await startCopy(mirror, snapshot.value, scenario, limits.value)
    .then(() => awaitVerdict(mirror, scenario, watch))
    .catch((error: Error) => skipped(error.message));
  await stopCopy();
  const closed = await engine.closeSnapshot(snapshot.value.id);
  if (closed.ok || verdict.state !== "failed") return verdict;
  return skipped(`a backup, a resync or a full disk has ended its snapshot (${closed.error})`);
}

async function startCopy(
  mirror: RehearsedMirror,
  { directories }: MountedSnapshot,
  scenario: Scenario,
  limits: CopyLimits,
): Promise<void> {
  const plan: RehearsalPlan = {
    ...mirror.rehearsed,
    agentId: process.pid,
    trees: mirror.trees.map(({ path, notReplicated }, index) => ({
      path,
      notReplicated,
      snapshot: directories[index]?.mountedAt ?? "",
    })),
    ...scenario,
    neighbours: await listeningServices(),
    diskBytesMax: limits.diskBytes,
  };
  await mkdir(dirname(PLAN_FILE), { recursive: true, mode: 0o700 });
  await writeFile(PLAN_FILE, serialize(plan), { mode: 0o600 });
  const properties = unitProperties(limits, isMachine(plan.config)).map(
    (property) => `--property=${property}`,
  );
  const unit = [`--unit=${REHEARSAL_UNIT}`, `--description=Rehearsal of ${plan.moduleId}`];
  await systemdRun.output([...unit, "--collect", ...properties, process.execPath, PROGRAM]);
}

async function awaitVerdict(
  mirror: RehearsedMirror,
  { change }: Scenario,
  watch: RehearsalWatch,
): Promise<Verdict> {
  const endMs =
    performance.now() +
    BOOT_MS_MAX +
    (change ? CHANGE_MS_MAX : 0) +
    (mirror.installed.config.user?.startTimeoutMs ?? 0);
  let status: CopyStatus | undefined;
  for (; ; await sleep(POLL_MS)) {
    status ??= CopyStatus.safeParse(
      parseJson(await readFile(STATUS_FILE, "utf8").catch(() => "")),
    ).data;
    const reason = watch.whyEnd() ?? whyCopyEnds();
    if (reason !== null) {
      watch.keeps(skipped(reason));
      return status ?? skipped(reason);
    }
    if (status !== undefined && !watch.keeps(status)) return status;
    if (status === undefined && performance.now() > endMs)
      return skipped("the copy does not respond");
  }
}

function whyCopyEnds(): string | null {
  if (availableMemory() < MEMORY_RESERVE_BYTES) return "the node is short of memory";
  return existsSync(PLAN_FILE) ? null : `the copy has ended: see journalctl -u ${REHEARSAL_UNIT}`;
}
