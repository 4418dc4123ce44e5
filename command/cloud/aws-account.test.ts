import { createServer } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { AwsAccount } from "./aws-account.ts";

let requests = 0;

/** An account whose services all send this response. */
async function responding(status: number, body: object, headers = {}): Promise<AwsAccount> {
  requests = 0;
  const server = createServer((_, response) => {
    requests += 1;
    response.writeHead(status, { ...headers, connection: "close" }).end(JSON.stringify(body));
  });
  onTestFinished(() => void server.close());
  vi.stubEnv("AWS_ENDPOINT_URL", `http://127.0.0.1:${await listenOnLoopback(server)}`);
  vi.stubEnv("AWS_ACCESS_KEY_ID", "operator").stubEnv("AWS_SECRET_ACCESS_KEY", "secret");
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", "true").stubEnv("AWS_PROFILE", undefined);
  return AwsAccount.open("eu-west-1", undefined);
}

test("only a missing parameter means that the account needs a bootstrap", async () => {
  const check = async (status: number, body: object) =>
    (await responding(status, body)).isBootstrapped();
  expect(await check(200, { Parameter: { Value: "99" } })).toBe(true);
  expect(await check(400, { __type: "ParameterNotFound" })).toBe(false);
  await expect(check(400, { __type: "AccessDenied", message: "denied" })).rejects.toThrow("denied");
});

test("an invocation returns the function's result or error, and is never repeated", async () => {
  expect(await (await responding(200, { path: null })).invoke("api", {})).toEqual({ path: null });
  const crashed = await responding(
    200,
    { error: "crash" },
    { "x-amz-function-error": "Unhandled" },
  );
  await expect(crashed.invoke("api", {})).rejects.toThrow("crash");
  const failing = await responding(500, { message: "outage" });
  await expect(failing.invoke("api", {})).rejects.toThrow("outage");
  expect(requests).toBe(1);
});
