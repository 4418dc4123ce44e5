/** Runs the CDK, OpenTofu or Terraform on a project. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import type { Environment } from "../shared/context.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import type { Choices } from "./choices.ts";
import {
  hasReachedResources,
  onlyCreates,
  restoreProtection,
  stackNameOf,
  withoutProtection,
} from "./first-attempt.ts";
import { resourcesIn } from "./operate/terraform-plan.ts";
import { deleteFailedVms, saveVmConsoles } from "./operate/terraform-vms.ts";
import { ProjectDirectory } from "./project-directory.ts";

const MIRRORFARM = join(import.meta.dirname, "../main.ts");
const PLAN_FILE = "mirrorfarm.tfplan";
const STANDARD_ERROR = 2;
const ERROR_CHARACTERS_MAX = 2 ** 20;

export type Tool = {
  /** Shows the changes, and makes none. */
  plan(): Promise<void>;
  apply(): Promise<string>;
  isDeployed(): Promise<boolean>;
  /** After the first `apply`: false if it may have adopted an existing resource. */
  hasCreatedAll(): Promise<boolean>;
  /** Writes the VMs' console output into the project. A failure is only a warning. */
  saveConsoles(): Promise<void>;
  /** After a failed `apply`: deletes everything if that apply created it, and returns whether it did. */
  discard(): Promise<boolean>;
};

type Step = {
  readonly name: string;
  readonly file: string;
  readonly args: readonly string[];
  readonly isCaptured?: boolean;
  /** Receives a copy of standard error. */
  readonly onError?: ((text: string) => void) | undefined;
};

/** Ctrl-C reaches the tool from the terminal. It is never killed, because it must save its state. */
export async function runStep(
  { name, file, args, isCaptured, onError }: Step,
  cwd: string,
  env: Environment,
): Promise<string> {
  const child = spawn(file, args, {
    cwd,
    env,
    stdio: ["inherit", isCaptured ? "pipe" : STANDARD_ERROR, onError ? "pipe" : "inherit"],
  });
  child.stderr?.setEncoding("utf8").on("data", (chunk: string) => {
    process.stderr.write(chunk);
    onError?.(chunk);
  });
  const [output, [status]] = await Promise.all([
    child.stdout ? text(child.stdout) : "",
    once(child, "close"),
  ]);
  if (status === 0) return output;
  throw new CliError(
    EXIT.failed,
    `${name} failed`,
    "fix the cause above, then repeat this command to continue",
  );
}

export async function runCdk(
  directory: string,
  environment: Environment,
  action: string,
  options: readonly string[],
): Promise<void> {
  const args = [MIRRORFARM, "deploy", action, "--project", resolve(directory), "--", ...options];
  await runStep({ name: `cdk ${action}`, file: process.execPath, args }, directory, environment);
}

function cdk(choices: Choices, directory: string, session: Session): Tool {
  const run = (action: string, ...options: string[]): Promise<void> =>
    runCdk(directory, session.environment, action, options);
  return {
    // A change set would need a bootstrapped account.
    plan: () => run("diff", "--method=template"),
    async apply() {
      await run("deploy", "--require-approval=never", "--outputs-file=outputs.json");
      return readFile(join(directory, "outputs.json"), "utf8");
    },
    isDeployed: async () => (await import("./first-stack.ts")).hasStack(session, choices),
    // `isDeployed` checks only the default name, so a renamed stack may have existed before.
    hasCreatedAll: async () =>
      new ProjectDirectory(directory, choices.cluster).stackName === stackNameOf(choices),
    saveConsoles: async () =>
      (await import("./first-stack.ts")).saveStackConsoles(session, choices, directory),
    // `mirrorfarm deploy` has saved the console output of a rollback.
    discard: async () => (await import("./first-stack.ts")).discardStack(session, choices),
  };
}

export function findTerraform(env: Environment): string {
  const found = ["tofu", "terraform"].find(
    (name) => spawnSync(name, ["-help"], { env, timeout: 30_000 }).error === undefined,
  );
  if (found !== undefined) return found;
  throw new CliError(
    EXIT.notFound,
    "neither tofu nor terraform is installed",
    "install OpenTofu, then repeat this command",
  );
}

function terraform(choices: Choices, directory: string, session: Session): Tool {
  const { environment } = session;
  const file = findTerraform(environment);
  // The progress on standard output is not piped: if this command is killed, SIGPIPE would end the apply.
  let applyErrors = "";
  const keepErrors = (chunk: string): void => {
    applyErrors = (applyErrors + chunk).slice(-ERROR_CHARACTERS_MAX);
  };
  const run = (action: string, ...options: string[]): Promise<string> =>
    runStep(
      {
        name: `${file} ${action}`,
        file,
        args: [action, ...options],
        isCaptured: ["output", "show"].includes(action),
        onError: action === "apply" ? keepErrors : undefined,
      },
      directory,
      { ...environment, TF_IN_AUTOMATION: "1" },
    );
  const module = join(directory, "modules", choices.cloud);
  let initialization: Promise<string> | undefined;
  const initialize = (): Promise<string> => (initialization ??= run("init", "-input=false"));
  // The saved plan describes the state before the apply.
  const hasCreatedAll = async (): Promise<boolean> =>
    onlyCreates(await run("show", "-json", PLAN_FILE));
  const project = { session, directory, choices };
  const readState = async () => resourcesIn(JSON.parse(await run("show", "-json")));
  const saveConsoles = (): Promise<void> => saveVmConsoles(project, readState);
  return {
    hasCreatedAll,
    saveConsoles,
    async isDeployed() {
      await initialize();
      return /"mode": *"managed"/.test(await run("show", "-json"));
    },
    async discard() {
      if (!hasReachedResources(applyErrors) || !(await hasCreatedAll())) return false;
      await saveConsoles();
      await withoutProtection(module, () => run("destroy", "-input=false", "-auto-approve"));
      return true;
    },
    async plan() {
      restoreProtection(module);
      await initialize();
      await run("plan", "-input=false", `-out=${PLAN_FILE}`);
    },
    async apply() {
      await run("apply", "-input=false", PLAN_FILE).catch(async (error: unknown) => {
        await deleteFailedVms(project, readState);
        throw error;
      });
      return run("output", "-json");
    },
  };
}

export const toolFor = (choices: Choices, directory: string, session: Session): Tool =>
  (choices.cloud === "aws" ? cdk : terraform)(choices, directory, session);
