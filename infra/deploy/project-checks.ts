/** Keeps `mirrorfarm deploy --project` away from a stack that is not the project's, and cleans up after it. */
import { readFileSync } from "node:fs";
import { parseJsonFile } from "#model/module-file/decode-text.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { AwsAccount } from "../../command/cloud/aws-account.ts";
import { ProjectDirectory } from "../../command/cloud/project-directory.ts";
import { processTerminal } from "../../command/shared/terminal.ts";

function openProject(choicesFile: string): ProjectDirectory {
  const { cluster } = Object(parseJsonFile(readFileSync(choicesFile)));
  return new ProjectDirectory(process.cwd(), String(cluster));
}

/** `account` is null with `--no-checks`. A pipeline may lack the permission to read the stack, which is only a warning. */
export async function checkProject(
  choicesFile: string,
  action: string,
  account: AwsAccount | null,
): Promise<void> {
  const project = openProject(choicesFile);
  if (action === "deploy") project.requireNotDestroyed();
  const template = await account?.templateOf(project.stackName).catch((error: unknown) => {
    console.error(`warning: cannot check the owner of the stack: ${describeError(error)}`);
  });
  const remedy =
    "select another account with AWS_PROFILE, or add --no-checks if you have recovered the cluster on this project's control plane";
  if (template) project.requireOwnTemplate(template, remedy);
}

export async function clearFailedProject(
  choicesFile: string,
  region: string,
  profile: string | undefined,
): Promise<void> {
  if (profile !== undefined) process.env["AWS_PROFILE"] = profile;
  const { clearRollback } = await import("../../command/cloud/first-stack.ts");
  const terminal = processTerminal(new AbortController().signal);
  await clearRollback(terminal, region, openProject(choicesFile)).catch((error: unknown) =>
    terminal.err(`warning: cannot check for disks of a rolled-back stack: ${describeError(error)}`),
  );
}
