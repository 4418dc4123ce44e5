import { createServer } from "node:http";
import { GetCallerIdentityCommand, STSClient } from "@aws-sdk/client-sts";
import { expect, onTestFinished, test } from "vitest";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { CALL } from "../../../testing/driver-call.ts";
import { AwsConnection } from "./aws-connection.ts";

test("the SDK retries reads but not writes, and clusters share sockets", async () => {
  const clientPorts: unknown[] = [];
  const server = createServer((request, response) => {
    clientPorts.push(request.socket.remotePort);
    response
      .writeHead(500)
      .end("<ErrorResponse><Error><Code>InternalError</Code></Error></ErrorResponse>");
  });
  onTestFinished(() => void server.close());
  const endpoint = `http://127.0.0.1:${await listenOnLoopback(server)}`;
  const credentials = { accessKeyId: "testing", secretAccessKey: "testing" };
  const request = (operation: string) =>
    new AwsConnection(
      { region: "eu-west-1", endpoint },
      (settings) => new STSClient({ ...settings, credentials }),
    ).request(CALL, operation, (client) => client.send(new GetCallerIdentityCommand({})));
  await expect(request("ec2:ReplaceRoute")).rejects.toThrow("failed temporarily");
  expect(clientPorts).toHaveLength(1);
  await expect(request("ec2:DescribeRouteTables")).rejects.toThrow("failed temporarily");
  expect(clientPorts).toHaveLength(3);
  expect(new Set(clientPorts).size).toBe(1);
});
