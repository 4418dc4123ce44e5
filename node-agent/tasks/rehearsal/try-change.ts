/** Inside the copy: changes the machine as a patch would, and checks it before and after a boot. */

import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import type { MachineChange } from "#model/contract/jobs/patching.ts";
import type { MachineSpec } from "#model/machine/machine-spec.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { systemctl } from "../../platform/systemd/tools.ts";
import {
  type MachineStep,
  PATCH_NODE,
  prepareMachineStep,
  readResult,
} from "../packages/patch-script.ts";
import { CHANGE_MS_MAX, type Verdict } from "./rehearsal-plan.ts";

const RESTART_MS_MAX = 20 * 60_000;

export async function tryChange(spec: MachineSpec, change: MachineChange): Promise<Verdict> {
  const cwd = await mkdtemp("/run/mirrorfarm-patch-");
  const errorOf = async (action: MachineStep["action"], stage: string): Promise<string | null> => {
    await rm(join(cwd, "result"), { force: true });
    const args = await prepareMachineStep(cwd, spec, {
      action,
      change,
      reboot: "never",
      isTrial: true,
    });
    await runProgram(PATCH_NODE, args, { cwd, timeout: CHANGE_MS_MAX });
    const { state, text } = await readResult(cwd);
    return state === "done" ? null : `${stage}: ${text}`;
  };
  // The next failover boots the changed machine, even if the patch does not. A copy lacks the
  // capability for a reboot inside.
  const restart = (): Promise<string | null> =>
    systemctl.output(["restart", spec.unit], { timeout: RESTART_MS_MAX }).then(
      () => null,
      (error: unknown) => `in a restart after the change: ${describeError(error)}`,
    );
  const text =
    (await errorOf("upgrade", "during the change")) ??
    (await errorOf("confirm", "after the change")) ??
    (await restart()) ??
    (await errorOf("confirm", "after the change and a restart"));
  return text === null
    ? { state: "done", text: "passed its checks after the change and after a restart" }
    : { state: "failed", text };
}
