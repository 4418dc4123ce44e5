/** SNS channels against moto, read back through a subscribed queue. */
import { CreateTopicCommand, SNSClient, SubscribeCommand } from "@aws-sdk/client-sns";
import { CreateQueueCommand, ReceiveMessageCommand, SQSClient } from "@aws-sdk/client-sqs";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { AlertMessage, DeliveryAttempt } from "#model/contract/status/alerts.ts";
import { TestServer } from "../../../functions/testing/test-server.ts";
import { LACKING, type Moto, startMoto } from "./tools.ts";

const CHANNEL = "/v1/clusters/prod/alert-channels/pager";
const TOPIC = "arn:aws:sns:eu-west-1:123456789012:ops";

let moto: Moto;
let server: TestServer;
let sqs: SQSClient;
let QueueUrl: string | undefined;

async function sendTest(channel: object): Promise<string | null> {
  await server.admin("PUT", CHANNEL, { kind: "sns", ...channel });
  return DeliveryAttempt.parse((await server.admin("POST", `${CHANNEL}/test`)).json).error;
}

describe.skipIf(LACKING !== "")(`SNS alerts on moto${LACKING}`, () => {
  beforeAll(async () => {
    moto = await startMoto();
    for (const [name, value] of Object.entries(moto.environment)) vi.stubEnv(name, value);
    server = await TestServer.start();
    const sns = new SNSClient(moto.client);
    sqs = new SQSClient({ ...moto.client, useQueueUrlAsEndpoint: false });
    await sns.send(new CreateTopicCommand({ Name: "ops" }));
    ({ QueueUrl } = await sqs.send(new CreateQueueCommand({ QueueName: "ops" })));
    const Endpoint = TOPIC.replace(":sns:", ":sqs:");
    await sns.send(new SubscribeCommand({ TopicArn: TOPIC, Protocol: "sqs", Endpoint }));
  }, 300_000);
  afterAll(async () => {
    await server?.stop();
    await moto?.stop();
    vi.unstubAllEnvs();
  });

  test.each([
    ["its own credentials", undefined],
    ["the cluster's role", "arn:aws:iam::123456789012:role/mirrorfarm/prod"],
  ])("the control plane publishes JSON with %s", async (_, roleArn) => {
    // moto loads each service at its first request, which can outlast the timeout.
    await expect.poll(() => sendTest({ topicArn: TOPIC, roleArn }), { timeout: 60_000 }).toBeNull();
    const { Messages } = await sqs.send(
      new ReceiveMessageCommand({ QueueUrl, MaxNumberOfMessages: 10 }),
    );
    const { Subject, Message } = JSON.parse(Messages?.[0]?.Body ?? "");
    expect(Subject).toBe("[INFO] prod: test alert");
    expect(AlertMessage.parse(JSON.parse(Message)).alerts).toMatchObject([{ kind: "test" }]);
  });

  test("a missing topic is reported", async () => {
    expect(await sendTest({ topicArn: `${TOPIC}-missing` })).toMatch(/sns:Publish.*does not exist/);
  });
});
