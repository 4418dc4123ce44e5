import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import type { ServeOptions } from "../../functions/hosts/server/serve.ts";
import { installMirror } from "../../functions/testing/install-mirror.ts";
import { TestNode } from "../../functions/testing/test-node.ts";
import { report } from "../../functions/testing/test-report.ts";
import { TestServer } from "../../functions/testing/test-server.ts";
import { writeModuleFile } from "../testing/module-file.ts";
import { runCli } from "../testing/run-cli.ts";

const DELETE = "cluster delete prod --yes --confirm prod";
const CONFIGURATION = "/v1/nodes/self/configuration";
let server: TestServer;
afterEach(() => server.stop());

async function cli(line: string, status = 0): Promise<string> {
  const result = await runCli(line.split(" "), { HOME: server.folder }, { input: server.secret });
  expect(result.status, result.all).toBe(status);
  return result.all;
}

async function start(options: Partial<ServeOptions> = {}): Promise<void> {
  server = await TestServer.start(options);
  const { apiUrl, caFingerprint } = server.served;
  await cli(`login ${apiUrl}${options.tls ? ` --ca ${caFingerprint}` : ""}`);
}

test("create prints a line per node with the advertised URL, and refuses a taken name", async () => {
  await start({ tls: "clusterCa", agentUrl: "https://farm.example:7443" });
  const output = await cli("cluster create eu a=10.0.0.1 b=10.0.0.2");
  expect(output.match(/sha256sum -c.* 'https:\/\/farm.example:7443' [ab]$/gm)).toHaveLength(2);
  expect(await cli("cluster create eu", 8)).toContain("already exists");
  expect(await cli("cluster show eu")).toMatch(/b +not joined.*10.0.0.2/);
  expect(await cli("cluster ls")).toMatch(/^eu .* 0\/2/m);
});

test("instructions for a remote node suggest --url instead of printing 127.0.0.1", async () => {
  await start();
  for (const line of ["cluster create eu a=10.0.0.1", "--cluster eu token create b"]) {
    const output = await cli(line);
    expect(output).toContain("Restart it with --url");
    expect(output).not.toContain("127.0.0.1");
  }
});

test("create with an invalid node list exits 2 and creates no cluster", async () => {
  await start();
  for (const nodes of ["a", "A=h", "a=10.0.0.256", "a=10.0.0.1:22", "a=h b=h", "a=h a=i"]) {
    await cli(`cluster create eu ${nodes}`, 2);
  }
  await cli("cluster show eu", 3);
});

test("import reads an export saved as UTF-16, and asks before replacing nodes", async () => {
  await start();
  const file = join(server.folder, "cluster.xml");
  const xml = await cli("cluster show --xml");
  writeFileSync(file, `\ufeff${xml}`, "utf16le");
  await cli(`cluster import eu ${file}`);
  expect(await cli("cluster show eu --xml")).toBe(xml);
  expect(await cli(`cluster import eu ${file}`, 2)).toContain("confirmation required");
});

test("delete is refused while a module is installed or reported", async () => {
  await start();
  const file = join(server.folder, "shop.safe");
  await writeModuleFile(file, '<safe><service mode="light"/></safe>');
  expect(await cli(`module install ${file} --start`, 8)).toContain("node1 has not joined");
  expect(await cli(DELETE, 4)).toContain("still has modules: shop");
  const node = await TestNode.enrolled(server, "node1");
  await node.call("POST", "/v1/nodes/self/report", report("PRIM"));
  await cli("module uninstall shop --no-wait --yes --confirm shop");
  expect(await cli(DELETE, 4)).toContain("node1 still reports");
});

test("a new cluster of the same name rejects the deleted one's keys and tokens", async () => {
  await start();
  const old = await TestNode.enrolled(server, "node1");
  const [token] = (await cli("token create node2")).split("\n");
  await cli(DELETE);
  await cli("cluster show prod", 3);
  await cli("cluster create prod node1=127.0.0.11 node2=127.0.0.12");
  expect((await old.call("GET", CONFIGURATION)).status).toBe(401);
  await cli(
    `join --state ${server.folder}/n --url ${server.served.agentUrl} --node node2 --token ${token}`,
    5,
  );
  const node = await TestNode.enrolled(server, "node2");
  expect((await node.call("GET", CONFIGURATION)).json).toMatchObject({
    revokedKeys: [expect.any(String)],
  });
});

test("deleting a cluster removes the roles granted on it, and keeps other roles", async () => {
  await start();
  const grants = { prod: "admin", eu: "viewer" } as const;
  const prodKey = await server.key("only", { prod: "admin" });
  const sharedKey = await server.key("both", grants);
  await server.admin("POST", "/v1/people", { name: "bob", grants });
  expect((await server.asUser(prodKey, "DELETE", "/v1/clusters/prod")).status).toBe(200);
  expect((await server.asUser(prodKey, "PUT", "/v1/clusters/prod", {})).status).toBe(401);
  expect((await server.asUser(sharedKey, "PUT", "/v1/clusters/prod", {})).status).toBe(403);
  for (const list of ["people", "keys"]) {
    const { text } = await server.admin("GET", `/v1/${list}`);
    expect(text.match(/"grants":\{.*?\}/g)).toEqual(['"grants":{"eu":"viewer"}']);
  }
});

test("cluster timers is refused if an agent is too old, and otherwise waits for the nodes", async () => {
  await start();
  const node = await TestNode.enrolled(server, "node1");
  await installMirror(server);
  const reportTimers = (timers: string, agentVersion = "0.6.0") => {
    const base = report("PRIM");
    const modules = base.modules.map((module) => ({ ...module, timers }));
    return node.call("POST", "/v1/nodes/self/report", { ...base, agentVersion, modules });
  };
  await reportTimers("default", "0.5.0");
  expect(await cli("cluster timers tolerant", 8)).toContain("upgrade node1 to 0.6.0 first");
  expect(await cli("cluster timers")).not.toContain("tolerant");
  await reportTimers("default");
  expect(await cli("cluster timers tolerant --timeout 1s", 6)).toContain("is saved, but");
  await reportTimers("tolerant");
  expect(await cli("cluster timers tolerant")).toMatch(/node1 +tolerant.*node2 +not reported/s);
  await cli("cluster timers slow", 2);
  await cli("--cluster typo cluster timers fast", 3);
});

test("a template takes its virtual IP from the address driver, in the CLI and the API", async () => {
  await start();
  const routeTables = ["rtb-0a1b2c3d4e5f60001"];
  await server.admin("PUT", "/v1/clusters/prod", {
    addressDriver: "aws-route",
    addressSettings: {
      region: "eu-west-1",
      endpoint: server.served.apiUrl,
      nodes: {
        node1: { interface: "eni-0a1b2c3d4e5f60001" },
        node2: { interface: "eni-0a1b2c3d4e5f60002" },
      },
      modules: {
        db: { address: "10.99.0.50", routeTables },
        cache: { address: "10.99.0.51", routeTables },
      },
    },
  });
  await cli("module create db --template postgresql");
  expect(await cli("module show db")).toContain("10.99.0.50");
  await server.admin("POST", "/v1/clusters/prod/modules/cache/versions", {
    base: { template: "redis" },
  });
  expect(await cli("module show cache")).toContain("10.99.0.51");
});
