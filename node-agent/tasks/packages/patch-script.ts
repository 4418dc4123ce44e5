/** The input and the result of `patch-node`, in its working directory. */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import {
  MACHINE_PATCH_FOLDER,
  type MachinePatchOrder,
  type PatchRun,
} from "#model/contract/jobs/patching.ts";
import { insidePortsOf, type MachineSpec } from "#model/machine/machine-spec.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { runtimeCommand } from "../../modules/machine/machine-paths.ts";
import { redact } from "../../platform/redaction.ts";

const SCRIPTS = "/usr/lib/mirrorfarm";
export const PATCH_NODE = `${SCRIPTS}/patch-node`;
const INSIDE = ["package-functions", "upgrade-functions", "patch-machine"];
const ERROR_LINES = 3;
const APT_PROGRESS = /^(Reading|Building) .*\.\.\.$/;

export type MachineStep = Pick<MachinePatchOrder, "action" | "reboot" | "change"> & {
  readonly isTrial?: boolean;
};

/** Writes the step's input, and returns the arguments of `patch-node`. */
export async function prepareMachineStep(
  folder: string,
  spec: MachineSpec,
  { action, reboot, change, isTrial }: MachineStep,
): Promise<string[]> {
  const variables = Object.entries({
    ACTION: action,
    REBOOT: reboot,
    WANTED: change.packages.join(" "),
    SCRIPT: change.script ?? "",
    PORTS: insidePortsOf(spec).join(" "),
    FOLDER: MACHINE_PATCH_FOLDER,
    TRIAL: isTrial ? "yes" : "",
  }).map(([name, value]) => `${name}=${shellWord(value)}`);
  const code = await Promise.all(INSIDE.map((name) => readFile(join(SCRIPTS, name), "utf8")));
  // The shell reads the whole group first, so no program can consume the rest.
  const input = ["{", ...variables, ...code, "} < /dev/null\n"].join("\n");
  await writeFile(join(folder, "input"), input, { mode: 0o600 });
  return ["machine", ...runtimeCommand(spec.moduleId, "enter")];
}

/** `crashed`: the script has left no result, and `text` is the end of its log. */
export async function readResult(folder: string): Promise<{
  state: Exclude<PatchRun["state"], "running"> | "rebooting" | "crashed";
  text: string;
}> {
  const read = async (name: string): Promise<string> =>
    (await readFile(join(folder, name), "utf8").catch(() => "")).trim();
  const [state, ...words] = (await read("result")).split(" ");
  if (state === "done" || state === "skipped" || state === "failed" || state === "rebooting")
    return { state, text: redact(words.join(" ")) };
  const lines = (await read("log")).split(/\s*\n\s*/).filter((line) => !APT_PROGRESS.test(line));
  return { state: "crashed", text: redact(lines.slice(-ERROR_LINES).join(" ")) };
}
