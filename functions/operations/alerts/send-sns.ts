import { PublishCommand, SNSClient } from "@aws-sdk/client-sns";
import { bodyOf, subjectOf } from "#model/alerts/message-text.ts";
import type { AlertMessage, ChannelSettings } from "#model/contract/status/alerts.ts";
import { AwsConnection } from "../../addresses/drivers/aws/aws-connection.ts";
import type { Call } from "../../addresses/reconciler/address-driver.ts";

const SUBJECT_LENGTH_MAX = 99;

/** Mail and SMS subscribers get text; queues, functions and HTTP endpoints get the webhook's JSON. */
export async function publishToSns(
  { topicArn, roleArn }: Extract<ChannelSettings, { kind: "sns" }>,
  message: AlertMessage,
  call: Call,
): Promise<void> {
  const target = { region: topicArn.split(":")[3] ?? "", roleArn };
  const sns = new AwsConnection(target, (settings) => new SNSClient(settings), message.clusterId);
  const json = JSON.stringify(message);
  const command = new PublishCommand({
    TopicArn: topicArn,
    Subject: subjectOf(message).slice(0, SUBJECT_LENGTH_MAX),
    MessageStructure: "json",
    Message: JSON.stringify({ default: json, email: bodyOf(message), sms: subjectOf(message) }),
  });
  await sns.request(call, "sns:Publish", (client, options) => client.send(command, options));
}
