/** The Windows package under Wine, used as docs/guides/farm.md describes. The tests build on each other. */
// @module-tag extra
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { must, waitFor } from "../../lab/command.ts";
import { ADDRESSES, WindowsLab } from "./windows-lab.ts";
import { installWine } from "./wine-root.ts";

const MIRRORFARM = '"C:\\Program Files\\Mirrorfarm\\bin\\mirrorfarm.cmd"';
const KILL = "C:\\ProgramData\\Mirrorfarm\\commands\\safekit.cmd kill -name=node";
const LOG = "ProgramData/Mirrorfarm/service.log";
const WAIT = { timeout: 90_000, interval: 500 };

let lab: WindowsLab;

beforeAll(async () => {
  await installWine();
  lab = await WindowsLab.create();
  await lab.start();
}, 3_600_000);
afterAll(() => lab?.close());
beforeEach(({ onTestFailed }) => {
  onTestFailed(() => {
    for (const node of [lab.node1, lab.node2]) console.log(node.read(LOG).slice(-6_000));
  });
});

async function cli(line: string): Promise<string> {
  const { code, stdout, stderr } = await lab.cli(line);
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

/** The nodes that answer twelve requests to the balancer. Rejects if a request fails. */
async function respondingNodes(): Promise<string> {
  const names = new Set<string>();
  for (let count = 0; count < 12; count += 1) names.add(await lab.get("127.0.0.1", "/"));
  return [...names].toSorted().join();
}
const servedBy = (nodes: string) => expect.poll(respondingNodes, WAIT).toBe(nodes);
const webProcess = (): Promise<string> => lab.get(ADDRESSES.node1, "/pid");
const view = async (id: string) => (await lab.snapshot()).modules.find((view) => view.id === id);
const serviceState = async (name: string): Promise<string> =>
  /STATE\s*: \d+\s+(\w+)/.exec((await lab.node1.run(`sc query ${name}`)).output)?.[1] ?? "missing";

test("two machines install the package and join", async () => {
  const joins = (["node1", "node2"] as const).map(async (name) => {
    expect(await lab[name].must(lab.installer)).toContain("join --start");
    const token = await lab.api.token(name, { default: ADDRESSES[name] });
    if (!token.ok) throw new Error(token.text);
    const options = `--url ${token.value.agentUrl} --node ${name} --token ${token.value.token}`;
    return await lab[name].must(`${MIRRORFARM} join --start ${options}`);
  });
  for (const output of await Promise.all(joins)) expect(output).toContain("agent started");
  expect(await serviceState("Mirrorfarm")).toBe("RUNNING");
  const second = await lab.node1.run(
    '"C:\\Program Files\\Mirrorfarm\\bin\\node.exe" "C:\\Program Files\\Mirrorfarm\\node-agent\\main.js"',
  );
  expect(second.output).toContain("another agent is using");
  expect(await lab.node1.run(`${MIRRORFARM} agent --state C:\\other`)).toEqual({
    code: 2,
    output: expect.stringContaining("has not joined a cluster"),
  });
});

test("a farm with batch scripts serves through the balancer", async () => {
  await cli(`module install ${join(import.meta.dirname, "web")} --start`);
  await servedBy("node1,node2");
  await expect.poll(async () => (await view("web"))?.health, WAIT).toBe("Protected");
  const resources = async () =>
    (await view("web"))?.nodes[0]?.report?.resources.map(({ name, value }) => `${name} ${value}`);
  await expect
    .poll(resources, WAIT)
    .toEqual(
      expect.arrayContaining(
        [
          "proc.Node.exe",
          "tcp.web",
          "disk.system",
          "ping.control",
          "command.quoting",
          "custom.watch",
        ].map((name) => `${name} up`),
      ),
    );
  expect(await lab.node1.must(`${MIRRORFARM} --local status`)).toMatch(/web.*UP/s);
});

test("logs and support archives include the Windows nodes", async () => {
  expect(await cli("logs web")).toContain("starting web: WAIT UP");
  const archive = join(lab.folder, "support.zip");
  await cli(`snapshot ${archive}`);
  expect(await must("python3", ["-m", "zipfile", "-l", archive])).toMatch(/node1.agent\.log/);
});

test("arguments pass through cmd.exe unchanged", async () => {
  await expect
    .poll(() => JSON.parse(lab.node1.read("arguments.json")), WAIT)
    .toEqual(["plain", "a&b", "100%", "%%", "x^y!z", "(p|q)", "<i>", "é"]);
});

test("a crashed application is restarted", async () => {
  const before = await webProcess();
  await lab.get(ADDRESSES.node1, "/crash").catch(() => undefined);
  await waitFor("a new process", async () => (await webProcess()) !== before, WAIT.timeout);
  await servedBy("node1,node2");
});

test("the next agent adopts the application of a killed one, and can stop it", async () => {
  const before = await webProcess();
  await lab.node1.must(`${KILL} -argregex=agent.main.js -level=9`);
  await expect.poll(() => lab.node1.read(LOG), WAIT).toMatch(/agent exited.*running module/s);
  await servedBy("node1,node2");
  await expect.poll(async () => (await view("web"))?.health, WAIT).toBe("Protected");
  expect(await webProcess()).toBe(before);
  const checkers = async () =>
    (await lab.node1.must(`${KILL} -argregex=idle.mjs -level=test`)).trim().split("\n");
  await expect.poll(checkers, WAIT).toHaveLength(1);
  // The stop script now stops nothing, so the agent must find the process in the job.
  writeFileSync(lab.node1.path("broken-stop"), "");
  await cli("module stop web --node node1");
  rmSync(lab.node1.path("broken-stop"));
  expect(lab.node1.read(LOG)).toContain(`Killing node.exe (pid ${before})`);
  await servedBy("node2");
  await expect(webProcess()).rejects.toThrow();
  await cli("module start web --node node1");
});

test("a drained node gets no new clients", async () => {
  await servedBy("node1,node2");
  await cli("module drain web --node node2");
  await servedBy("node1");
  await cli("module start web --node node2");
  await servedBy("node1,node2");
});

test("when a machine loses power the other serves, and it rejoins after its next boot", async () => {
  await lab.node2.powerOff();
  await servedBy("node1");
  await lab.node2.boot();
  await servedBy("node1,node2");
});

test("the windows-farm template starts, restarts and stops services", async () => {
  const values = "--set services=Spooler,BITS --set ports=9010";
  await cli(`module create print --template windows-farm ${values} --start`);
  expect([await serviceState("Spooler"), await serviceState("BITS")]).toEqual([
    "RUNNING",
    "RUNNING",
  ]);
  await lab.node1.must("net stop Spooler");
  await expect.poll(() => lab.node1.read(LOG), WAIT).toMatch(/print .*restart.*Spooler/i);
  await expect.poll(() => serviceState("Spooler"), WAIT).toBe("RUNNING");
  await cli("module stop print");
  await cli("module create print --template windows-farm --set start_timeout=3m");
  await expect.poll(() => lab.node1.read(LOG), WAIT).toContain("print running module version 2");
  expect([await serviceState("Spooler"), await serviceState("BITS")]).toEqual([
    "STOPPED",
    "STOPPED",
  ]);
});

test("a light module runs a program as its script, and a failing script is reported", async () => {
  const folder = join(lab.folder, "light");
  mkdirSync(join(folder, "conf"), { recursive: true });
  writeFileSync(
    join(folder, "conf/userconfig.xml"),
    '<safe><service mode="light"><user/></service></safe>',
  );
  cpSync(lab.node1.path("windows/system32/netsh.exe"), join(folder, "bin/prestart.exe"));
  writeFileSync(join(folder, "bin/start_both.cmd"), "@echo no licence\r\n@exit /b 7\r\n");
  const { stderr } = await lab.cli(`module install ${folder} --nodes node1 --start`);
  expect(stderr).toMatch(/start_both exited 7.*no licence/);
  expect(lab.node1.read(LOG)).toContain("light Script prestart ended: exited 0");
});

test("modules that cannot run are refused with the reason", async () => {
  const refusal = async (line: string) => (await lab.cli(`module create ${line}`)).stderr;
  expect(await refusal("db --template redis")).toContain("mirror modules need Linux nodes");
  expect(await refusal("shared --template nginx --set vip=10.77.0.50")).toContain(
    "cannot hold the virtual IP 10.77.0.50",
  );
  expect(await refusal("site --template iis --start")).toContain("service W3SVC is not installed");
});

test("the installer upgrades a running node, and uninstalls gracefully", async () => {
  expect(await lab.node1.must(lab.installer)).toContain("agent started");
  await servedBy("node1,node2");
  const stops = lab.node1.read("stops.txt");
  await lab.node1.must(`${lab.installer} /uninstall`);
  expect(lab.node1.read("stops.txt").length).toBeGreaterThan(stops.length);
  await servedBy("node2");
  expect(await serviceState("Mirrorfarm")).toBe("missing");
  expect(existsSync(lab.node1.path("Program Files/Mirrorfarm"))).toBe(false);
  expect(readFileSync(lab.node1.path("ProgramData/Mirrorfarm/node.json"), "utf8")).toContain(
    "node1",
  );
});
