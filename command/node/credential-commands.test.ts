import { afterAll, expect, test } from "vitest";
import { serverForFile } from "../../functions/testing/server-for-file.ts";
import { TestNode } from "../../functions/testing/test-node.ts";
import {
  LOOPBACK,
  WEBHOOK_SECRET,
  WebhookReceiver,
} from "../../functions/testing/webhook-receiver.ts";
import { runCli } from "../testing/run-cli.ts";

const server = await serverForFile({ alertAllow: LOOPBACK });
const receiver = await WebhookReceiver.start();
afterAll(() => receiver.stop());

/** The exit status, then all output. */
async function cli(line: string, input = ""): Promise<string> {
  const variables = { MIRRORFARM_CLUSTER: "prod", MIRRORFARM_WEBHOOK_SECRET: WEBHOOK_SECRET };
  const { status, all } = await runCli(
    line.split(" "),
    { ...server.environment, ...variables },
    { input },
  );
  return `${status} ${all}\n`;
}

test("only unused tokens are listed, and a revoked one is rejected", async () => {
  await TestNode.enrolled(server, "node1");
  const { id, token } = JSON.parse(
    (await server.admin("POST", "/v1/clusters/prod/tokens", { node: "node2" })).text,
  );
  await server.admin("PUT", "/v1/clusters/other", { nodes: [] });
  expect(await cli("token ls")).toMatch(new RegExp(`^0 ID.*\n${id} +node2 .*\n$`));
  expect(await cli("--cluster other token ls")).toBe("0 no unused join tokens\n");
  expect(await cli(`--cluster other token revoke ${id}`)).toMatch(/^3 /);
  expect(await cli(`token revoke ${token}`)).toMatch(/^2 give the token's id/);
  expect(await cli(`token revoke ${id}`)).toBe(`0 ${id} revoked\n`);
  expect((await (await TestNode.make(server, "node2")).enrol(token)).status).toBe(401);
});

test("certificates are listed with the CA's fingerprint", async () => {
  await TestNode.enrolled(server, "node2");
  const listed = await cli("cert ls");
  expect(listed).toMatch(new RegExp(`^\\(CA\\) +valid .*${server.served.caFingerprint}$`, "m"));
  expect(listed).toMatch(/^node2 +valid /m);
});

test("a channel's test fails the command when the receiver refuses it", async () => {
  expect(await cli("alert ls")).toContain("alerts are off");
  expect(await cli("channel set ops --webhook -", `\uFEFF${receiver.url}/a\r\n`)).not.toContain(
    "whsec_",
  );
  expect(await cli("channel test ops")).toBe("0 test alert delivered to ops\n");
  receiver.status = 404;
  expect(await cli("channel test ops")).toMatch(/^1 not delivered: .*HTTP 404/);
  expect(await cli("channel ls")).toMatch(/ops +webhook .*failed: .*HTTP 404/);
  expect(await cli("channel test opps")).toMatch(/^3 .*channels: ops/);
  expect(await cli(`channel set x --slack ${receiver.url} --to a@b`)).toMatch(
    /^2 --to requires --smtp/,
  );
  expect(await cli("channel test Ops")).toMatch(/^2 channel name: .*lowercase/);
  expect(await cli("channel set x")).toMatch(/^2 give exactly one/);
});
