/** The few AWS requests of `mirrorfarm deploy`, with the credentials and Region that the CDK will use. */

import {
  CloudFormationClient,
  DescribeStacksCommand,
  GetTemplateCommand,
} from "@aws-sdk/client-cloudformation";
import { GetAccountSettingsCommand, InvokeCommand, LambdaClient } from "@aws-sdk/client-lambda";
import { GetParameterCommand, SSMClient } from "@aws-sdk/client-ssm";
import { GetCallerIdentityCommand, STSClient } from "@aws-sdk/client-sts";
import { requestHandler, unlessAbsent } from "./aws-sdk.ts";
import { NEVER_COMPLETE } from "./first-attempt.ts";

const BOOTSTRAP_PARAMETER = "/cdk-bootstrap/hnb659fds/version";

export class AwsAccount {
  readonly region: string;
  readonly #settings: object;

  private constructor(region: string, settings: object) {
    this.region = region;
    this.#settings = settings;
  }

  static async open(
    chosenRegion: string | undefined,
    profile: string | undefined,
  ): Promise<AwsAccount> {
    const options = profile === undefined ? {} : { profile };
    const region =
      chosenRegion ||
      process.env["AWS_REGION"] ||
      process.env["AWS_DEFAULT_REGION"] ||
      // The CDK also falls back to us-east-1.
      (await new STSClient(options).config.region().catch(() => "us-east-1"));
    return new AwsAccount(region, { ...options, region, requestHandler });
  }

  async id(): Promise<string> {
    return (await new STSClient(this.#settings).send(new GetCallerIdentityCommand())).Account ?? "";
  }

  async lambdaQuota(): Promise<number | null> {
    const found = await new LambdaClient(this.#settings).send(new GetAccountSettingsCommand());
    return found.AccountLimit?.ConcurrentExecutions ?? null;
  }

  async isBootstrapped(): Promise<boolean> {
    const read = new GetParameterCommand({ Name: BOOTSTRAP_PARAMETER });
    return (await unlessAbsent(new SSMClient(this.#settings).send(read))) !== null;
  }

  /** Never retried, because an invocation may create an API key. */
  async invoke(FunctionName: string, payload: object): Promise<unknown> {
    const lambda = new LambdaClient({ ...this.#settings, maxAttempts: 1 });
    const { FunctionError, Payload } = await lambda.send(
      new InvokeCommand({ FunctionName, Payload: JSON.stringify(payload) }),
    );
    const text = Payload?.transformToString() ?? "";
    if (FunctionError === undefined) return JSON.parse(text);
    throw new Error(`the function ${FunctionName} failed: ${text.slice(0, 300)}`);
  }

  /** Null without a stack, or with one that has never had resources. */
  async templateOf(StackName: string): Promise<string | null> {
    const client = new CloudFormationClient(this.#settings);
    const found = await unlessAbsent(client.send(new DescribeStacksCommand({ StackName })));
    if (found === null || NEVER_COMPLETE.includes(found.Stacks?.[0]?.StackStatus ?? ""))
      return null;
    return (await client.send(new GetTemplateCommand({ StackName }))).TemplateBody ?? null;
  }
}
