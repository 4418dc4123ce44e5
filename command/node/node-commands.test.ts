import { join } from "node:path";
import { expect, test } from "vitest";
import { serverForFile } from "../../functions/testing/server-for-file.ts";
import { runCli } from "../testing/run-cli.ts";

const server = await serverForFile();

async function cli(line: string) {
  const environment = { MIRRORFARM_URL: server.served.url, HOME: server.folder };
  const { status, out, err } = await runCli(line.trim().split(" "), environment);
  return { status, out, err };
}

test("node allow sets and clears the list that node machines prints", async () => {
  expect((await cli("node machines node1")).out).toBe("none: this node requires a join token");
  const aws = "123456789012/mirrorfarm-node1";
  const gcp = "shop-prod/europe-west3-a/db-1";
  const allowed = await cli(`node allow node1 --aws ${aws} --gcp ${gcp}`);
  expect(allowed).toEqual({ status: 0, out: `aws ${aws}\ngcp ${gcp}`, err: "" });
  const json = JSON.parse((await cli("--json node machines node1")).out);
  expect(json.machines[1]).toEqual({
    cloud: "gcp",
    project: "shop-prod",
    zone: "europe-west3-a",
    instance: "db-1",
  });
  expect((await cli("node allow node1 --nobody")).out).toMatch(/^none/);
});

test.each([
  ["--aws 123/role", "invalid account"],
  ["--azure 8d10da13-8125-4ba9-a717-bf7490507b3d", "invalid vm"],
  ["--gcp a/b/c/1/2", "see mirrorfarm node allow --help"],
  ["", "specify either instances"],
])("node allow with the invalid options %j exits 2", async (options, why) => {
  const { status, err } = await cli(`node allow node2 ${options}`);
  expect(status).toBe(2);
  expect(err).toContain(why);
});

test("join --attest requires a cloud, a full CA fingerprint and a cluster name", async () => {
  const state = join(server.folder, "node1");
  const line = `join --url ${server.served.agentUrl} --node node1 --state ${state}`;
  const attest = `${line} --cluster prod --attest`;
  expect((await cli(`${attest} none --ca ${"0".repeat(64)}`)).err).toContain("no matching cloud");
  expect((await cli(`${attest} aws --ca 12:34`)).err).toContain("needs --ca");
  const { err } = await cli(`${line} --attest aws --ca ${server.served.caFingerprint}`);
  expect(err).toContain("needs --cluster");
});

test("node revoke requires confirmation, and node replace prints a join token", async () => {
  const unconfirmed = await cli("node revoke node1");
  expect(unconfirmed.status).toBe(2);
  expect(unconfirmed.err).toContain("permanently revokes");
  expect(unconfirmed.err).toContain("add --yes --confirm node1");
  const confirmed = await cli("node revoke node1 --yes --confirm node1");
  expect(confirmed.err).toContain("node1 of prod has no key");
  expect((await cli("node revoke node1 --yes --confirm node2")).status).toBe(2);
  const replaced = await cli(
    "node replace node1 --yes --confirm node1 --address default=127.0.0.9",
  );
  expect(replaced.out).toMatch(/^mft1\./);
  expect(replaced.err).toContain("# Run on the new machine:");
});

test("set-address changes a node's address, and the audit log shows the previous one", async () => {
  const moved = await cli("node set-address node2 127.0.0.33");
  expect(moved).toMatchObject({ status: 0, out: "node2: default=127.0.0.33" });
  expect((await cli("audit --limit 1")).out).toMatch(
    /node set-address node2 default=127.0.0.33\n.* -> .*127.0.0.33/,
  );
});

test.each([
  ["node9 127.0.0.34", 3, "node node9 not found"],
  ["node2 lan=127.0.0.34", 2, 'unknown network "lan"'],
  ["node2 127.0.0.300", 2, "invalid node address"],
  ["node2 0.0.0.0", 2, "invalid node address"],
  ["node2 127.0.0.34/8", 2, "without a prefix length"],
  ["node2 127.0.0.34 127.0.0.35", 2, "one NETWORK=IP per network"],
  ["node1 127.0.0.33", 8, "is the address of node2"],
])("set-address %s is refused", async (args, status, message) => {
  const refused = await cli(`node set-address ${args}`);
  expect(refused).toMatchObject({ status, err: expect.stringContaining(message) });
});

test("a module's virtual IP is refused as a node's address", async () => {
  expect((await cli("module create web --template nginx --set vip=10.0.0.5")).status).toBe(0);
  const nodes = ["node1", "node2"].map((id, at) => ({
    id,
    addresses: { default: `10.0.0.${4 + at}` },
  }));
  for (const line of [
    "node set-address node2 10.0.0.5",
    "node replace node2 --yes --confirm node2 --address default=10.0.0.5",
    `api PUT /v1/clusters/prod --data ${JSON.stringify({ nodes })}`,
  ]) {
    const err = expect.stringContaining("module web could not run");
    expect(await cli(line), line).toMatchObject({ status: 8, err });
  }
});

test("terminal controls in an echoed argument are escaped", async () => {
  expect((await cli("node \u001b]0;title\u0007")).err).toContain("\\u001b]0;title\\u0007");
});
