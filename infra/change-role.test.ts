/** Runs change_role as its generated program does, with curl and a local metadata service. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, test } from "vitest";

const SCRIPT = `source cluster/first-boot.sh; source cluster/change-role.sh
  call_aws() { echo "$3" >&2; echo iip-assoc-0a; }
  sleep() { :; }
  seq() { echo 1 2; }
  bash -c "$(declare -p metadata_url ec2_url; declare -f metadata call_aws sleep seq change_role)
    change_role node '$1'"`;

/** `roles` are the role names or error statuses of successive requests. The last one repeats. */
async function changeRole(profile: string, roles: readonly (string | number)[]) {
  let count = 0;
  await using server = createServer(({ url }, response) => {
    const isRole = url?.endsWith("/security-credentials/");
    const answer = isRole ? (roles[count++] ?? roles.at(-1)) : "i-0a1b2c3d";
    response.writeHead(typeof answer === "number" ? answer : 200).end(`${answer}`);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const env = { PATH: process.env["PATH"], metadata_url: url, ec2_url: url };
  const { promise, resolve } = Promise.withResolvers<{ isDone: boolean; changes: string[] }>();
  const options = { cwd: import.meta.dirname, env };
  execFile("bash", ["-c", SCRIPT, "test", profile], options, (error, _, log) =>
    resolve({ isDone: error === null, changes: log.match(/Disassociate|Replace/g) ?? [] }),
  );
  return await promise;
}

test("status 404 confirms the removal of the node's role", async () => {
  expect(await changeRole("", ["node", 404])).toEqual({ isDone: true, changes: ["Disassociate"] });
});

test.each([401, 403])("status %i does not confirm the removal of the role", async (status) => {
  expect(await changeRole("", [status])).toEqual({ isDone: false, changes: [] });
});

test("an error that is followed by the node's role does not confirm its removal", async () => {
  expect(await changeRole("", [401, "node"])).toEqual({ isDone: false, changes: [] });
});

test("during a replacement, status 404 means that the new role has not arrived yet", async () => {
  expect(await changeRole("arn", [404, 404, "web"])).toEqual({ isDone: true, changes: [] });
  expect(await changeRole("arn", ["node", 404])).toEqual({ isDone: false, changes: ["Replace"] });
});
