/** Restores the mount options of a running machine that release 0.6.0 has adopted. */
import { existsSync } from "node:fs";
import { repairsOf } from "#model/machine/adoption/restrictions.ts";
import { machineDirectory } from "#model/machine/machine-status.ts";
import { rootCommand } from "../../../modules/machine/enter-machine.ts";
import { linesOf, query } from "../../system/tools.ts";

const ATTEMPTS_MAX = 3;
const RETRY_MS = 10 * 60_000;
/**
 * Prints the files that a process has mapped to run. A script is not mapped, so this adds the
 * executable files that a command line, a unit or a crontab names. A process may end meanwhile.
 */
export const PROGRAMS = String.raw`exec 2>/dev/null
  cat /proc/[0-9]*/maps | sed -n 's|^[^ ]* ..x. [^/]*||p' | sort -u
  {
    cat /proc/[0-9]*/cmdline | tr '\0' '\n'
    grep -rh '^Exec' /etc/systemd/system | sed -n 's|^[A-Za-z]*=[-@+!:]*\(/[^ ]*\).*|\1|p'
    grep -rhv '^#' /etc/crontab /etc/cron.d /var/spool/cron | tr ' \t;' '\n'
  } | grep -a ^/ | sort -u | while read -r path; do
    [ ! -f "$path" ] || [ ! -x "$path" ] || readlink -f "$path"
  done`;

const EDIT_FSTAB =
  'sed --in-place --follow-symlinks "$@" /etc/fstab; sync /etc/fstab /etc; systemctl daemon-reload';

async function repair(moduleId: string): Promise<void> {
  const [program = "", ...prefix] = rootCommand(moduleId, ["env"]);
  const inside = (...command: string[]) => query(program, [...prefix, ...command]);
  const fstab = await inside("sh", "-c", "[ ! -e /etc/fstab ] || cat /etc/fstab");
  if (repairsOf(fstab, []).length === 0) return;
  const repairs = repairsOf(fstab, linesOf(await inside("sh", "-c", PROGRAMS)));
  if (repairs.length === 0) return;
  for (const { path, options } of repairs)
    await inside("mount", "-o", `remount,${options}`, path, path);
  const edits = repairs.flatMap((one) => one.edits).map((edit) => `--expression=${edit}`);
  await inside("sh", "-ec", EDIT_FSTAB, "sh", ...edits);
}

/** Checks each machine once in the life of the agent. */
export class RestrictionRepairs {
  readonly #attempts = new Map<string, { readonly count: number; readonly atMs: number }>();

  consider(moduleId: string): void {
    const { count, atMs } = this.#attempts.get(moduleId) ?? { count: 0, atMs: 0 };
    if (count >= ATTEMPTS_MAX || Date.now() < atMs + RETRY_MS) return;
    // The checker writes this file once the machine's systemd answers.
    if (!existsSync(`${machineDirectory(moduleId)}/status`)) return;
    this.#attempts.set(moduleId, { count: count + 1, atMs: Date.now() });
    repair(moduleId).then(
      () => this.#attempts.set(moduleId, { count: ATTEMPTS_MAX, atMs: 0 }),
      () => undefined,
    );
  }
}
