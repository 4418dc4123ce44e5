/** Inside the copy: changes the machine as a patch would, and checks it before and after a boot. */
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import type { MachineChange } from "#model/contract/jobs/patching.ts";
import type { MachineSpec } from "#model/machine/machine-spec.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { PATCH_NODE, prepareMachineStep, readResult } from "../packages/patch-script.ts";
import { CHANGE_MS_MAX, type Verdict } from "./rehearsal-plan.ts";

/** The next failover boots the changed machine, even if the patch does not. */
const STEPS = [
  ["upgrade", "during the change"],
  ["confirm", "after the change"],
  ["reboot", "after the change"],
  ["confirm", "after the change and a restart"],
] as const;

export async function tryChange(spec: MachineSpec, change: MachineChange): Promise<Verdict> {
  const cwd = await mkdtemp("/run/mirrorfarm-patch-");
  for (const [action, stage] of STEPS) {
    const step = { action, change, reboot: "always", isTrial: true } as const;
    await rm(join(cwd, "result"), { force: true });
    const args = await prepareMachineStep(cwd, spec, step);
    await runProgram(PATCH_NODE, args, { cwd, timeout: CHANGE_MS_MAX });
    const { state, text } = await readResult(cwd);
    if (state !== "done") return { state: "failed", text: `${stage}: ${text}` };
  }
  return { state: "done", text: "passed its checks after the change and after a restart" };
}
