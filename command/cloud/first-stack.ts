/** The stack of a first deployment on AWS. */
import { DeleteStackCommand, DescribeStacksCommand } from "@aws-sdk/client-cloudformation";
import type { Session } from "../shared/session.ts";
import type { Terminal } from "../shared/terminal.ts";
import { unlessAbsent } from "./aws-sdk.ts";
import type { Choices } from "./choices.ts";
import { saveConsoles } from "./console-output.ts";
import { NEVER_COMPLETE, stackNameOf } from "./first-attempt.ts";
import { AwsClients } from "./operate/aws-clients.ts";
import { consolesOfStack } from "./operate/aws-instances.ts";
import { deleteVolumesSince } from "./operate/aws-leftovers.ts";
import type { ProjectDirectory } from "./project-directory.ts";

async function openStack(terminal: Terminal, region: string, StackName: string) {
  const aws = new AwsClients(terminal, region);
  const describe = new DescribeStacksCommand({ StackName });
  const found = await unlessAbsent(aws.cloudFormation.send(describe));
  if (found === null) return null;
  const { StackId = "", StackStatus = "", CreationTime } = found.Stacks?.[0] ?? {};
  return {
    aws,
    isEmpty: NEVER_COMPLETE.includes(StackStatus),
    consoles: () => consolesOfStack(aws, StackId),
    /** A rollback leaves a mirror's root disks. */
    deleteRootDisks: () => deleteVolumesSince(aws, `${StackName}/*`, Number(CreationTime)),
  };
}

export const hasStack = async ({ terminal }: Session, choices: Choices): Promise<boolean> =>
  (await openStack(terminal, choices.region, stackNameOf(choices)))?.isEmpty === false;

export const saveStackConsoles = (
  { terminal }: Session,
  choices: Choices,
  directory: string,
): Promise<void> =>
  saveConsoles(terminal, directory, async () => {
    const stack = await openStack(terminal, choices.region, stackNameOf(choices));
    return stack?.consoles() ?? new Map();
  });

/** After a rolled-back creation, saves the console output and deletes what is billed. The empty stack keeps its events. */
export async function clearRollback(
  terminal: Terminal,
  region: string,
  { directory, stackName }: ProjectDirectory,
): Promise<void> {
  const stack = await openStack(terminal, region, stackName);
  if (stack === null || !stack.isEmpty) return;
  await saveConsoles(terminal, directory, stack.consoles);
  await stack.deleteRootDisks();
}

/** Deletes a rolled-back stack. False if the stack has been complete, or may still be. */
export async function discardStack({ terminal }: Session, choices: Choices): Promise<boolean> {
  const StackName = stackNameOf(choices);
  const stack = await openStack(terminal, choices.region, StackName);
  if (stack === null || !stack.isEmpty) return stack === null;
  await stack.deleteRootDisks();
  await stack.aws.cloudFormation.send(new DeleteStackCommand({ StackName }));
  return true;
}
