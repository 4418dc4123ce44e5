/** The AWS clients of the cluster commands. All their requests are safe to repeat. */

import { AutoScalingClient } from "@aws-sdk/client-auto-scaling";
import { CloudFormationClient } from "@aws-sdk/client-cloudformation";
import { EC2Client } from "@aws-sdk/client-ec2";
import { S3Client } from "@aws-sdk/client-s3";
import { ConfiguredRetryStrategy } from "@smithy/core/retry";
import { describeError } from "#model/shared/describe-error.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import { pause } from "../../shared/pause.ts";
import type { Terminal } from "../../shared/terminal.ts";
import { requestHandler } from "../aws-sdk.ts";

const ATTEMPTS = 4;
const POLL_MS = 2_000;
const REPEAT = "fix the cause, then repeat this command to continue";

/** A middleware that turns a request's final error into the command's. */
export const reportAs =
  (service: string) =>
  <Input, Output>(next: (input: Input) => Promise<Output>, context: { commandName?: string }) =>
  (input: Input): Promise<Output> =>
    next(input).catch((error: unknown) => {
      const code = error instanceof Error && "$fault" in error ? `${error.name}: ` : "";
      const action = `${service}:${context.commandName?.replace(/Command$/, "") ?? ""}`;
      throw new CliError(EXIT.failed, `${action}: ${code}${describeError(error)}`, REPEAT);
    });

export class AwsClients {
  readonly ec2: EC2Client;
  readonly autoScaling: AutoScalingClient;
  readonly cloudFormation: CloudFormationClient;
  readonly s3: S3Client;
  /** For a client of another service. */
  readonly settings: object;
  readonly #terminal: Terminal;

  constructor(terminal: Terminal, region: string) {
    const retryStrategy = new ConfiguredRetryStrategy(ATTEMPTS, (attempt) => attempt * POLL_MS);
    const settings = { region, requestHandler, retryStrategy };
    this.settings = settings;
    this.ec2 = new EC2Client(settings);
    this.ec2.middlewareStack.add(reportAs("ec2"));
    this.autoScaling = new AutoScalingClient(settings);
    this.autoScaling.middlewareStack.add(reportAs("autoscaling"));
    this.cloudFormation = new CloudFormationClient(settings);
    this.cloudFormation.middlewareStack.add(reportAs("cloudformation"));
    this.s3 = new S3Client({ ...settings, forcePathStyle: true });
    this.s3.middlewareStack.add(reportAs("s3"));
    this.#terminal = terminal;
  }

  /** Polls until `read` returns something other than undefined. */
  async until<T>(what: string, limitMs: number, read: () => Promise<T | undefined>): Promise<T> {
    const terminal = this.#terminal;
    const deadlineMs = terminal.nowMs() + limitMs;
    for (let isFirst = true; terminal.nowMs() < deadlineMs; isFirst = false) {
      const value = await read();
      if (value !== undefined) return value;
      if (isFirst) terminal.err(`waiting for ${what}`);
      await pause(POLL_MS, terminal.signal);
    }
    throw new CliError(EXIT.stillRunning, `timed out waiting for ${what}`, REPEAT);
  }
}
