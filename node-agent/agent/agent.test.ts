import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import type { NodeReport } from "#model/contract/agent/report.ts";
import type { ModuleEntry, NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { assert } from "#model/shared/assert.ts";
import { err, ok } from "#model/shared/result.ts";
import { REBOOT } from "#model/testing/samples.ts";
import type { AnnouncedEvents } from "../cluster/cloud-events/announced-events.ts";
import { ConfigurationStore } from "../cluster/configuration/configuration-store.ts";
import { ModuleStore } from "../cluster/configuration/module-store.ts";
import { HostedMirror } from "../modules/mirror/hosted-mirror.ts";
import { IsolatedNode } from "../modules/mirror/testing/isolated-node.ts";
import { ERRNO } from "../platform/linux/errno.ts";
import { layoutHash } from "../storage/directories/layout-of.ts";
import { Agent } from "./agent.ts";
import type { AgentParts } from "./agent-parts.ts";
import { EventOutbox } from "./event-outbox.ts";

const PEM = "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n";
const UNREACHABLE = err({ kind: "unknown", detail: "connection refused" } as const);

/** A fake control plane that serves configurations and archives, and records reports. */
class ControlPlane {
  configuration: NodeConfiguration | null = null;
  readonly archives = new Map<string, Buffer>();
  readonly reports: NodeReport[] = [];
  pollCount = 0;
  #changed = Promise.withResolvers<void>();

  change(configuration: NodeConfiguration): void {
    this.configuration = configuration;
    this.#changed.resolve();
    this.#changed = Promise.withResolvers<void>();
  }

  client(): AgentParts["client"] {
    return {
      configuration: async (known, _waitMs, signal) => {
        this.pollCount += 1;
        if (this.configuration !== null && this.configuration.version !== known) {
          return ok(this.configuration);
        }
        // A long poll, which ends when the configuration changes or the agent stops.
        const ended = new Promise((resolve) => signal?.addEventListener("abort", resolve));
        await Promise.race([this.#changed.promise, ended]);
        return this.configuration === null ? UNREACHABLE : ok(this.configuration);
      },
      archive: async ({ sha256 }) => {
        const archive = this.archives.get(sha256);
        return archive === undefined ? UNREACHABLE : ok(archive);
      },
      commands: async (_known, _waitMs, signal) => {
        await new Promise((resolve) => signal?.addEventListener("abort", resolve));
        return UNREACHABLE;
      },
      acknowledge: async () => UNREACHABLE,
      answerQuery: async () => UNREACHABLE,
      report: async (report) => {
        this.reports.push(report);
        const answer = { serverTimeMs: 0, configurationVersion: 1, commandsWaiting: 0 };
        return ok({ ...answer, nextReportMs: 60_000 });
      },
      ask: async () => ({
        kind: "unknown",
        detail: "offline",
        needsOperator: false,
        isRejected: false,
      }),
      clockOffset: null,
      hasSecondRegion: false,
      close: () => undefined,
    };
  }
}

let node: IsolatedNode;
let control: ControlPlane;
let agent: Agent | null = null;
let hasPeer = true;
let lines: string[] = [];
let announced: AnnouncedEvents | null = null;

beforeEach(() => {
  announced = null;
  [hasPeer, lines] = [true, []];
  node = new IsolatedNode();
  control = new ControlPlane();
});
afterEach(async () => {
  await agent?.stop();
  agent = null;
  node.remove();
});

async function start(parts: Partial<AgentParts> = {}): Promise<Agent> {
  const { directory, ports, nowMs } = node;
  agent = new Agent({
    nodeId: "node1",
    version: "1",
    bootId: "boot1",
    instanceId: "run1",
    client: control.client(),
    configurations: new ConfigurationStore(directory),
    modules: new ModuleStore(directory, new Map()),
    events: new EventOutbox("run1", nowMs),
    announced,
    openPeering: async () => (hasPeer ? node.peer.peering : null),
    modulePorts: ports,
    farmHeartbeats: null,
    mirrorPorts: () => ports,
    nowUnixMs: nowMs,
    // Retries come after a hundredth of their delay.
    random: () => -0.49,
    log: (text) => lines.push(text),
    ...parts,
  });
  await agent.start();
  return agent;
}

async function archive(mode: "mirror" | "farm", salt: string): Promise<Buffer> {
  const elements =
    mode === "mirror"
      ? `<heart><heartbeat name="default"/></heart><user/>`
      : `<farm drain="0"><lan name="default"/></farm><user/>`;
  const text = `<safe><service mode="${mode}">${elements}</service></safe><!-- ${salt} -->`;
  const bytes = Buffer.from(text);
  return Buffer.from(
    await writeModuleArchive([{ path: "conf/userconfig.xml", mode: 0o644, bytes }]),
  );
}

/** Uploads a module version. With `isServed: false`, its archive cannot be downloaded yet. */
async function upload(
  version: number,
  { mode = "mirror", isServed = true }: { mode?: "mirror" | "farm"; isServed?: boolean } = {},
): Promise<ModuleEntry> {
  const bytes = await archive(mode, `${version}`);
  const sha256 = createHash("sha256").update(bytes).digest("hex");
  if (isServed) control.archives.set(sha256, bytes);
  return {
    id: "shop",
    mode,
    version,
    sha256,
    bytes: bytes.length,
    nodes: ["node1", "node2"],
    uploadedAtMs: 0,
    uploadedBy: "ann",
  };
}
function configure(version: number, modules: readonly ModuleEntry[]): void {
  const { cluster } = node.ports;
  control.change({ version, cluster, modules: [...modules], caCertificates: [PEM] });
}
const expectLog = (text: string) =>
  expect.poll(() => lines.join("\n"), { timeout: 15_000 }).toContain(text);

/** Starts an agent, and waits until it runs version 1 of the module. */
async function startWithModule(mode: "mirror" | "farm" = "mirror"): Promise<Agent> {
  const running = await start();
  configure(1, [await upload(1, { mode })]);
  await expectLog("shop running module version 1");
  return running;
}

describe("following the configuration", () => {
  test("an uploaded module is installed, opened and reported", async () => {
    const running = await startWithModule();
    expect([...running.modules.keys()]).toEqual(["shop"]);
    await expect.poll(() => control.reports.at(-1)?.modules[0]?.moduleId).toBe("shop");
    expect(running.probe("shop")).toBe("notReady");
    expect(running.probe("other")).toBe("notReady");
  });

  test("when a lost mount restarts the agent, the other modules announce a reload first", async () => {
    const running = await start();
    const entry = await upload(1);
    configure(1, [entry, { ...entry, id: "bank" }]);
    await expectLog("bank running module version 1");
    const [shop, bank] = [running.modules.get("shop"), running.modules.get("bank")];
    assert(shop instanceof HostedMirror && bank instanceof HostedMirror, "both are mirrors");
    const announcements = [shop, bank].map((mirror) => vi.spyOn(mirror, "announceReload"));
    shop.onEngineEvent({ kind: "localFault", errno: ERRNO.ENODEV, detail: "no mount" });
    await expect.poll(() => node.restartReasons).toEqual(["shop: no mount"]);
    expect(announcements.map(({ mock }) => mock.calls.length)).toEqual([0, 1]);
  });

  test("a reload stays pending while a script runs, however many waits expire", async () => {
    const running = await startWithModule();
    const shop = running.modules.get("shop");
    assert(shop instanceof HostedMirror, "shop is a mirror");
    const { service } = shop.module;
    const busy = { ...service.view, runsScripts: true };
    const view = vi.spyOn(service, "view", "get").mockReturnValue(busy);
    const waits = vi.spyOn(shop, "scriptsEnded");
    waits.mockImplementation(() => new Promise((resolve) => setTimeout(resolve, 1, false)));
    const reload = running.prepareReload();
    await expect.poll(() => waits.mock.calls.length).toBeGreaterThan(3);
    expect(running.problems.all).toMatchObject([{ code: "reloadPending" }]);
    view.mockRestore();
    expect(await reload).toBe(true);
  });

  test("a reload is reported as a problem that prevents failover", async () => {
    const running = await start();
    await running.announceReload();
    await expect
      .poll(() => control.reports.at(-1)?.problems)
      .toMatchObject([{ code: "agentReloading", impact: "failover" }]);
  });

  test("a module whose virtual IP is a node's own address is not opened", async () => {
    const text = `<safe><service mode="mirror"><heart><heartbeat name="default"/></heart>
      <vip><interface_list><interface><real_interface>
        <virtual_addr addr="192.0.2.11" where="one_side_alias"/>
      </real_interface></interface></interface_list></vip></service></safe>`;
    const file = { path: "conf/userconfig.xml", mode: 0o644, bytes: Buffer.from(text) } as const;
    const bytes = Buffer.from(await writeModuleArchive([file]));
    const sha256 = createHash("sha256").update(bytes).digest("hex");
    control.archives.set(sha256, bytes);
    const running = await start();
    control.change({
      version: 1,
      cluster: {
        ...node.ports.cluster,
        nodes: [{ id: "node1", addresses: { default: "192.0.2.11" } }],
      },
      modules: [{ ...(await upload(1)), sha256, bytes: bytes.length }],
      caCertificates: [PEM],
    });
    await expectLog("is the address of node1");
    expect(running.modules.size).toBe(0);
  });

  test("without a control plane, the agent starts from its stored configuration", async () => {
    await startWithModule();
    await agent?.stop();
    control = new ControlPlane();
    const restarted = await start();
    expect([...restarted.modules.keys()]).toEqual(["shop"]);
  });

  test("a running module switches to a new version only after it has stopped", async () => {
    const running = await startWithModule();
    const module = running.modules.get("shop");
    void running.command("shop", { kind: "start" }, "ann");
    await expect.poll(() => module?.isFullyStopped).toBe(false);
    configure(2, [await upload(2)]);
    await expectLog("version 2 takes effect when the module is stopped");
    expect(running.modules.get("shop")).toBe(module);
    void running.command("shop", { kind: "stop" }, "ann");
    await expect
      .poll(
        () => {
          node.tick();
          return running.modules.get("shop")?.installed.version;
        },
        { timeout: 15_000 },
      )
      .toBe(2);
  });

  test("an agent that dies while it retires dropped units has not installed the version", async () => {
    const versions: (number | undefined)[] = [];
    await start({
      async retireDropped(store) {
        versions.push((await store.read("shop"))?.version);
        return [];
      },
    });
    configure(1, [await upload(1)]);
    await expectLog("shop running module version 1");
    configure(2, [await upload(2)]);
    await expectLog("shop running module version 2");
    expect(versions).toEqual([1]);
  });

  test("a version that the nodes take in turn waits for this node's turn, and replicates meanwhile", async () => {
    const running = await startWithModule();
    const [first, second] = [await upload(1), await upload(2)];
    const shop = () => running.modules.get("shop");
    const layout = layoutHash(shop()?.installed.config ?? expect.unreachable());
    const problemsBeside = async (peer: object): Promise<string[]> => {
      const body = { ports: {}, versions: { shop: { ...peer, layout } } };
      node.peer.receive({ topic: "replication", body });
      return ((await running.report()).modules[0]?.problems ?? []).map(({ code }) => code);
    };
    const replacing = { ...second, replaces: first.sha256 };
    expect(await problemsBeside(second)).toContain("versionMismatch");
    expect(await problemsBeside(replacing)).not.toContain("versionMismatch");
    configure(2, [{ ...replacing, rollout: ["node1"] }]);
    await expect.poll(async () => (await running.report()).configurationVersion).toBe(2);
    expect(shop()?.installed.version).toBe(1);
    configure(3, [{ ...replacing, rollout: [] }]);
    await expect
      .poll(() => node.peer.lastSent.get("replication"), { timeout: 15_000 })
      .toMatchObject({ versions: { shop: { version: 2, replaces: first.sha256, layout } } });
    await expect.poll(async () => (await running.report()).configurationVersion).toBe(3);
    expect(await problemsBeside(first)).not.toContain("versionMismatch");
  });

  test.each([
    ["a stored entry without a rollout", {}],
    ["an unfinished rollout", { rollout: ["node1"] }],
  ])("a new agent keeps its version under %s", async (_case, fields) => {
    const first = await startWithModule("farm");
    await first.command("shop", { kind: "start" }, "ann");
    configure(2, [{ ...(await upload(2, { mode: "farm" })), ...fields }]);
    await expect
      .poll(() => control.reports.at(-1)?.configurationVersion, { timeout: 15_000 })
      .toBe(2);
    await first.stop();
    const second = await start();
    await second.command("shop", { kind: "stop", node: "node1" }, "ann");
    await second.command("shop", { kind: "start", node: "node1" }, "ann");
    expect(second.modules.get("shop")?.installed.version).toBe(1);
  });

  test("a running node that the rollout skipped restarts with the new version", async () => {
    const running = await startWithModule("farm");
    await running.command("shop", { kind: "start" }, "ann");
    configure(2, [{ ...(await upload(2, { mode: "farm" })), rollout: ["node2"] }]);
    await expectLog("running module version 2");
    await expect.poll(() => running.probe("shop"), { timeout: 15_000 }).toBe("ready");
  });

  test("a module that leaves the configuration is closed and its files are removed", async () => {
    const running = await startWithModule();
    const file = join(node.directory, "modules", "shop", "installed.json");
    expect(existsSync(file)).toBe(true);
    configure(2, []);
    await expectLog("shop is uninstalled");
    expect(running.modules.size).toBe(0);
    expect(existsSync(file)).toBe(false);
  });
});

describe("modules that cannot run", () => {
  test("a failed download is logged and retried", async () => {
    await start();
    const entry = await upload(1, { isServed: false });
    configure(1, [entry]);
    await expectLog("cannot be installed: connection refused");
    control.archives.set(entry.sha256, await archive("mirror", "1"));
    await expectLog("running module version 1");
  });

  test("a mirror without a peer is installed and not run; a farm needs none", async () => {
    hasPeer = false;
    const running = await start();
    configure(1, [await upload(1)]);
    await expectLog("installed, but not running: this node has no peer yet");
    expect(running.modules.size).toBe(0);
    configure(2, [await upload(2, { mode: "farm" })]);
    await expectLog("running module version 2");
    expect(running.weight("shop")).toBe(0);
    const started = await running.command("shop", { kind: "start" }, "ann");
    expect(started).toEqual({ outcome: "done", text: "serving" });
    expect([running.probe("shop"), running.weight("shop")]).toEqual(["ready", 100]);
  });

  test("a mirror whose other node is not in the cluster is installed and not run", async () => {
    const running = await start();
    configure(1, [{ ...(await upload(1)), nodes: ["node1", "node3"] }]);
    await expectLog("this node has no peer yet");
    expect(running.modules.size).toBe(0);
  });

  test("a version that cannot run is logged, and the next version runs", async () => {
    const running = await startWithModule();
    const { pollCount } = control;
    configure(2, [{ ...(await upload(2)), nodes: ["node1", "node2", "node3"] }]);
    await expectLog("cannot run: shop: a mirror needs exactly two nodes");
    expect(running.modules.size).toBe(0);
    configure(3, [await upload(3)]);
    await expectLog("running module version 3");
    expect(control.pollCount).toBeGreaterThan(pollCount);
  });
});

test("a farm node drains before it acknowledges an announced reboot", async () => {
  const probes: string[] = [];
  let isAnnounced = false;
  announced = {
    cloud: "azure",
    machineId: "vm1",
    pauseMs: 10,
    poll: async () => (isAnnounced ? [REBOOT] : []),
    acknowledge: async () => void probes.push(running.probe("shop")),
  };
  const running: Agent = await startWithModule("farm");
  await running.command("shop", { kind: "start" }, "ann");
  expect(running.probe("shop")).toBe("ready");
  isAnnounced = true;
  await expect.poll(() => probes, { timeout: 15_000 }).toEqual(["draining"]);
  isAnnounced = false;
  await expect.poll(() => running.probe("shop"), { timeout: 15_000 }).toBe("ready");
});

test("a stopping agent stops its modules gracefully and sends a final report", async () => {
  const running = await startWithModule();
  const reportCount = control.reports.length;
  await running.stop();
  agent = null;
  expect(control.reports.length).toBeGreaterThan(reportCount);
  expect(running.modules.get("shop")?.isFullyStopped).toBe(true);
});

test("an agent keeps reporting while a module is slow to stop", async () => {
  const running = await startWithModule();
  const module = running.modules.get("shop");
  assert(module !== undefined, "the module is open");
  const leave = module.leave.bind(module);
  const mayLeave = Promise.withResolvers<void>();
  vi.spyOn(module, "leave").mockImplementation((why) => mayLeave.promise.then(() => leave(why)));
  const stopped = running.stop();
  agent = null;
  running.log("shop", { kind: "decided", severity: "I", text: "still stopping" });
  try {
    await expect
      .poll(() => JSON.stringify(control.reports), { timeout: 15_000 })
      .toContain("still stopping");
  } finally {
    mayLeave.resolve();
    await stopped;
  }
});
