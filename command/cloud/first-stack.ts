/** The stack of a first deployment on AWS. */
import { DeleteStackCommand, DescribeStacksCommand } from "@aws-sdk/client-cloudformation";
import type { Session } from "../shared/session.ts";
import { unlessAbsent } from "./aws-sdk.ts";
import type { Choices } from "./choices.ts";
import { NEVER_COMPLETE, stackNameOf } from "./first-attempt.ts";
import { AwsClients } from "./operate/aws-clients.ts";
import { deleteVolumesSince } from "./operate/aws-leftovers.ts";

async function openStack({ terminal }: Session, choices: Choices) {
  const aws = new AwsClients(terminal, choices.region);
  const describe = new DescribeStacksCommand({ StackName: stackNameOf(choices) });
  const found = await unlessAbsent(aws.cloudFormation.send(describe));
  if (found === null) return null;
  const { StackStatus = "", CreationTime } = found.Stacks?.[0] ?? {};
  return { aws, isEmpty: NEVER_COMPLETE.includes(StackStatus), createdAtMs: Number(CreationTime) };
}

export const hasStack = async (session: Session, choices: Choices): Promise<boolean> =>
  (await openStack(session, choices))?.isEmpty === false;

/** A rollback leaves the empty stack, and a mirror's root disks. False if the stack has been complete, or may still be. */
export async function discardStack(session: Session, choices: Choices): Promise<boolean> {
  const stack = await openStack(session, choices);
  if (stack === null || !stack.isEmpty) return stack === null;
  await deleteVolumesSince(stack.aws, `${stackNameOf(choices)}/*`, stack.createdAtMs);
  await stack.aws.cloudFormation.send(new DeleteStackCommand({ StackName: stackNameOf(choices) }));
  return true;
}
