import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, test } from "vitest";
import { until } from "#model/testing/until.ts";
import { mountTargets } from "../modules/mirror/data/mount-targets.ts";
import type { Containment } from "../modules/processes/containment.ts";
import { openContainment } from "../modules/processes/open-containment.ts";
import type { FenceTargets } from "../platform/fence-order.ts";
import { bootMs } from "../platform/linux/clock.ts";
import { readCgroupFiles } from "../platform/proc/cgroups.ts";
import { readMounts } from "../platform/proc/mounts.ts";
import { readProcess } from "../platform/proc/process-table.ts";
import { IS_PRIVILEGED } from "../platform/testing/privileges.ts";
import { leaveDeadMount } from "../storage/fuse/testing/dead-mount.ts";
import { Guard } from "./guard.ts";

/** The real guard with a stub for an agent, in a network namespace and a cgroup of its own. */

const cleanUps: (() => Promise<void> | void)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

class Node {
  readonly namespace = `mfguard${process.pid}`;
  readonly mountPoint = mkdtempSync(join(tmpdir(), "mirrorfarm-guard-"));
  readonly containment: Containment = openContainment(
    readCgroupFiles(),
    `guard-test-${process.pid}`,
    "shop",
  );
  readonly marker = join(tmpdir(), `mirrorfarm-guard-marker-${process.pid}`);
  output = "";
  guard: ChildProcess | null = null;

  constructor() {
    cleanUps.push(() => rmSync(this.mountPoint, { recursive: true, force: true }));
    execFileSync("ip", ["netns", "add", this.namespace]);
    cleanUps.push(() => void execFileSync("ip", ["netns", "delete", this.namespace]));
    ip(this.namespace, "link", "add", "vip0", "type", "veth", "peer", "name", "vip1");
    ip(this.namespace, "address", "add", "10.9.8.7/32", "dev", "vip0");
    leaveDeadMount(this.mountPoint);
    cleanUps.push(() => {
      if (this.isMounted) execFileSync("umount", ["-l", this.mountPoint]);
    });
    const [file = "", ...args] = this.containment.wrap(["sh", "-c", "sleep 60 & setsid sleep 60"]);
    const env = { ...process.env, ...this.containment.environment };
    spawn(file, args, { stdio: "ignore", env, detached: true }).unref();
    cleanUps.push(async () => {
      await this.containment.kill(1_000);
      await until(() => {
        this.containment.remove();
        return !existsSync(this.containment.cgroupPath ?? "");
      }, "the cgroup is removed");
    });
  }

  get targets(): FenceTargets {
    const mark = Object.entries(this.containment.environment)[0]?.join("=") ?? null;
    return {
      addresses: [{ address: "10.9.8.7", prefixLength: 32, interfaceName: "vip0" }],
      cgroupPath: this.containment.cgroupPath,
      processMark: this.containment.cgroupPath === null ? mark : null,
      ...mountTargets(readMounts(), [this.mountPoint]),
    };
  }

  get hasAddress(): boolean {
    return ip(this.namespace, "-o", "address", "show", "dev", "vip0").includes("10.9.8.7");
  }

  get isMounted(): boolean {
    return readFileSync("/proc/self/mounts", "utf8").includes(` ${this.mountPoint} `);
  }

  get agents(): number[] {
    return [...this.output.matchAll(/^agent (\d+)$/gm)].map(([, id]) => Number(id));
  }

  /** Requests a reload that the agent delays. Resolves with the process id of the next agent. */
  async beginSlowReload(): Promise<number> {
    writeFileSync(`${this.marker}.busy`, "");
    cleanUps.push(() => rmSync(`${this.marker}.busy`, { force: true }));
    const offset = this.output.length;
    this.guard?.kill("SIGHUP");
    await until(() => this.output.includes("reloading", offset), "the agent is asked to exit");
    return Number(/^loaded (\d+)\nreloading$/m.exec(this.output.slice(offset))?.[1]);
  }

  get isUntouched(): boolean {
    return this.hasAddress && this.isMounted && this.containment.processIds().length >= 3;
  }

  /** The module is frozen and has lost its address, but can be resumed. */
  get isHeld(): boolean {
    const { cgroupPath } = this.containment;
    const isFrozen =
      cgroupPath === null
        ? this.containment.processIds().every((id) => readProcess(id)?.state === "T")
        : readFileSync(join(cgroupPath, "cgroup.events"), "utf8").includes("frozen 1");
    return isFrozen && !this.hasAddress && this.isMounted && !this.containment.isEmpty();
  }

  get isDown(): boolean {
    return !this.hasAddress && !this.isMounted && this.containment.isEmpty();
  }

  async start(
    mode: "renews" | "silent" | "noPreload",
    leaseMs: number,
    agent = "stub-agent",
  ): Promise<void> {
    await until(() => this.containment.processIds().length >= 3, "the module's processes run");
    const path = (name: string): string => new URL(name, import.meta.url).pathname;
    const { marker } = this;
    rmSync(marker, { force: true });
    cleanUps.push(() => rmSync(marker, { force: true }));
    const stub = [path(`./testing/${agent}.ts`), mode, `${leaseMs}`];
    const inside = ["nsenter", `--net=/run/netns/${this.namespace}`];
    const command = [...inside, process.execPath, path("./guard-main.ts"), "--", process.execPath];
    const [file = "", ...args] = [...command, ...stub, JSON.stringify(this.targets), marker];
    const env = { ...process.env, NODE_COMPILE_CACHE: undefined };
    const guard = spawn(file, args, { stdio: ["ignore", "pipe", "pipe"], env });
    this.guard = guard;
    cleanUps.push(() => {
      guard.kill("SIGKILL");
      for (const id of this.agents) kill(id);
    });
    guard.stdout.on("data", (text) => {
      this.output += text;
    });
    guard.stderr.on("data", (text) => {
      this.output += text;
    });
    await until(() => this.agents.length === 1, "the agent runs");
  }
}

async function startNode(...options: Parameters<Node["start"]>): Promise<Node> {
  const node = new Node();
  await node.start(...options);
  return node;
}

const ip = (namespace: string, ...args: string[]): string =>
  execFileSync("ip", ["-n", namespace, ...args]).toString();

function kill(processId: number): void {
  try {
    process.kill(processId, "SIGKILL");
  } catch {
    // The process has already exited.
  }
}

describe.runIf(IS_PRIVILEGED)("the guard (needs root)", () => {
  test("freezes the module of an unresponsive agent, and replaces the agent", async () => {
    const node = await startNode("silent", 700);
    expect(node.isUntouched).toBe(true);
    await until(() => node.isHeld, "the address is gone and the processes are frozen");
    const message = "shop: the lease expired and the agent did not fence the module: held";
    await until(() => node.output.includes(message), "the guard logs the hold");
    await until(() => node.agents.length === 2, "another agent runs");
  });

  test("loads the next agent first, and starts the newest one once the previous has exited", async () => {
    const node = await startNode("renews", 60_000);
    const outdated = await node.beginSlowReload();
    const newest = await node.beginSlowReload();
    await until(() => readProcess(outdated) === null, "the outdated agent is gone");
    expect(node.agents).toHaveLength(1);
    rmSync(`${node.marker}.busy`);
    await until(() => node.agents.length === 2, "another agent runs");
    expect(node.agents[1]).toBe(newest);
    expect(node.isUntouched).toBe(true);
  });

  test("reloads even if the next agent cannot be loaded in advance", async () => {
    const node = await startNode("noPreload", 60_000);
    node.guard?.kill("SIGHUP");
    await until(() => node.agents.length === 2, "another agent runs");
    expect(node.isUntouched).toBe(true);
  });

  test.each(["SIGTERM", "SIGKILL"] as const)(
    "never starts a loaded agent after %s",
    async (name) => {
      const node = await startNode("renews", 60_000);
      const next = await node.beginSlowReload();
      expect(readProcess(next)).not.toBeNull();
      node.guard?.kill(name);
      await until(() => (readProcess(next)?.state ?? "Z") === "Z", "the loaded agent has exited");
      expect(node.agents).toHaveLength(1);
    },
  );

  test("stops the agent gracefully on SIGTERM, and takes the module down", async () => {
    const node = await startNode("renews", 60_000);
    const status = new Promise((resolve) => node.guard?.once("exit", resolve));
    node.guard?.kill("SIGTERM");
    expect(await status).toBe(0);
    expect(node.output).toContain("agent stopped gracefully");
    expect(node.isDown).toBe(true);
  });
});

describe.runIf(IS_PRIVILEGED)(
  "an agent that reports through its heartbeat thread (needs root)",
  () => {
    test("keeps its module running until SIGSTOP, after which the guard freezes the module", async () => {
      const node = await startNode("renews", 700, "heartbeat-agent");
      const startMs = bootMs();
      await until(() => {
        expect(node.isUntouched).toBe(true);
        return bootMs() - startMs > 1_500;
      }, "two leases have passed");
      process.kill(node.agents[0] ?? 0, "SIGSTOP");
      await until(() => node.isHeld, "the address is gone and the processes are frozen");
    });

    test("survives the expiry of one module's lease, and learns that the module is held", async () => {
      const node = await startNode("silent", 2_000, "heartbeat-agent");
      await until(() => node.isHeld, "the address is gone and the processes are frozen");
      await until(
        () => node.output.includes("the agent knows of the hold"),
        "the agent is notified",
      );
      expect(node.agents).toHaveLength(1);
    });

    test("learns of a hold that came after its cleanup of a dead agent's module", async () => {
      const node = await startNode("renews", 700, "heartbeat-agent");
      const startMs = bootMs();
      await until(() => bootMs() - startMs > 1_500, "the guard has a report");
      process.kill(node.agents[0] ?? 0, "SIGKILL");
      await until(() => node.isHeld && node.agents.length === 2, "the next agent runs");
      const offset = node.output.length;
      process.kill(node.agents[1] ?? 0, "SIGUSR2");
      await until(() => node.output.includes("knows of the hold", offset), "the agent is notified");
    });

    test("notices that its guard has died", async () => {
      const node = await startNode("renews", 60_000, "heartbeat-agent");
      node.guard?.kill("SIGKILL");
      await until(() => node.output.includes("the guard is gone"), "the agent notices");
    });
  },
);

test("the guard prints its usage if it gets no command", () => {
  const path = new URL("./guard-main.ts", import.meta.url).pathname;
  const run = (): string => execFileSync(process.execPath, [path], { stdio: "pipe" }).toString();
  expect(run).toThrow(/usage: guard-main/);
});

test("the guard retries if starting the agent throws, as it does without memory", async () => {
  const lines: string[] = [];
  const guard = new Guard({ command: ["true", "x".repeat(3e6)], log: (line) => lines.push(line) });
  const ended = guard.run();
  await until(() => lines.length >= 2, "a second attempt");
  guard.stop();
  expect(await ended).toBe(0);
  expect(lines[1]).toContain("failed to start");
});
