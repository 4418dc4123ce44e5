import { createHash } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import type { Server } from "node:http";
import { join } from "node:path";
import { expect, vi } from "vitest";
import type { ModuleEntry, NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { err, ok } from "#model/shared/result.ts";
import { Agent } from "../../../node-agent/agent/agent.ts";
import type { AgentClient } from "../../../node-agent/agent/agent-parts.ts";
import { EventOutbox } from "../../../node-agent/agent/event-outbox.ts";
import { openLocalApi } from "../../../node-agent/agent/local-api.ts";
import { runNodeVerb } from "../../../node-agent/agent/node-verbs.ts";
import { ModuleStore } from "../../../node-agent/cluster/configuration/module-store.ts";
import { writeCommandDirectory } from "../../../node-agent/modules/lifecycle/command-directory.ts";
import { IsolatedNode } from "../../../node-agent/modules/mirror/testing/isolated-node.ts";
import { ModuleLog } from "../../../node-agent/platform/module-log.ts";
import { sleep } from "../../../node-agent/platform/sleep.ts";

const OFFLINE = err({ kind: "unknown", detail: "offline" } as const);
/** Unique, because test files share the machine's cgroups. */
export const MODULE = `app${process.pid}`;

export const eventually = <T>(read: () => T) =>
  expect.poll(read, { timeout: 20_000, interval: 20 });

/** A real agent with its local API and one module. The control plane and the reboot are fakes. */
export class TestNode {
  readonly #node = new IsolatedNode();
  readonly directory = this.#node.directory;
  readonly reboot = vi.fn(async () => undefined);
  log = "";
  agent!: Agent;
  #server: Server | null = null;
  #archive = Buffer.alloc(0);
  #version = 0;
  #modules: ModuleEntry[] = [];

  /** Stops the previous agent, if any. */
  async start(bootId = "boot1"): Promise<void> {
    await this.#stop();
    const { directory, ports, nowMs } = this.#node;
    const productDirectory = join(import.meta.dirname, "../../..");
    const main = join(productDirectory, "node-agent/cli/safekit/safekit-main.ts");
    writeCommandDirectory(
      ports.commandsDirectory,
      process.execPath,
      main,
      join(directory, "agent.sock"),
    );
    const agent = new Agent({
      nodeId: "node1",
      version: "1",
      bootId,
      instanceId: "run1",
      client: this.#client(),
      configurations: { read: () => this.#configuration(), write: () => undefined },
      modules: new ModuleStore(directory, new Map()),
      events: new EventOutbox("run1", nowMs),
      moduleLog: new ModuleLog(directory),
      announced: null,
      openPeering: async () => null,
      modulePorts: { ...ports, bootId, productDirectory, reboot: this.reboot },
      farmHeartbeats: null,
      mirrorPorts: () => ports,
      nowUnixMs: nowMs,
      // Retries come after a hundredth of their delay.
      random: () => -0.49,
      log: (text) => {
        this.log += `${text}\n`;
      },
    });
    this.agent = agent;
    this.#server = openLocalApi({
      stateDirectory: directory,
      clusterId: "prod",
      nodeId: "node1",
      report: () => agent.report(),
      command: (moduleId, request) => agent.command(moduleId, request, "local"),
      verb: (request) => runNodeVerb(agent, request),
    });
    await once(this.#server, "listening");
    await agent.start();
  }

  /** Offers a version of a light module. Each script first records its name and arguments. */
  async upload(
    scripts: Record<string, string>,
    elements = "<user/>",
    attributes = "",
  ): Promise<void> {
    const xml = `<safe><macro name="UNIT" value="db &amp; co"/><service mode="light" ${attributes}>${elements}</service></safe>`;
    const files = Object.entries(scripts).map(([name, body]) => ({
      path: `bin/${name}`,
      mode: 0o755 as const,
      bytes: Buffer.from(
        `#!/bin/sh\nrecord() { echo "$@" >> "$SAFEVAR/calls"; }\nrecord ${name} "$@"\n${body}\n`,
      ),
    }));
    const config = { path: "conf/userconfig.xml", mode: 0o644, bytes: Buffer.from(xml) } as const;
    this.#archive = Buffer.from(await writeModuleArchive([config, ...files]));
    this.#version += 1;
    this.#modules = [
      {
        id: MODULE,
        mode: "light",
        version: this.#version,
        sha256: createHash("sha256").update(this.#archive).digest("hex"),
        bytes: this.#archive.length,
        nodes: ["node1"],
        uploadedAtMs: 0,
        uploadedBy: "test",
      },
    ];
  }

  async install(...source: Parameters<TestNode["upload"]>): Promise<void> {
    await this.upload(...source);
    await eventually(() => this.log).toContain(`running module version ${this.#version}`);
  }

  uninstall(): void {
    this.#modules = [];
    this.#version += 1;
  }

  get calls(): string[] {
    const path = join(this.directory, "calls");
    return existsSync(path) ? readFileSync(path, "utf8").trim().split("\n") : [];
  }

  async close(): Promise<void> {
    await this.#stop();
    await vi.waitFor(() => this.#node.remove(), 30_000);
  }

  async #stop(): Promise<void> {
    if (this.#server === null) return;
    await this.agent.stop();
    await once(this.#server.close(), "close");
  }

  #configuration(): NodeConfiguration {
    return {
      version: this.#version + 1,
      cluster: this.#node.ports.cluster,
      modules: this.#modules,
      caCertificates: [],
    };
  }

  #client(): AgentClient {
    return {
      configuration: async (known, _waitMs, signal = AbortSignal.abort()) => {
        while (known === this.#configuration().version && !signal.aborted) await sleep(10, signal);
        return ok(this.#configuration());
      },
      archive: async () => ok(this.#archive),
      commands: async () => OFFLINE,
      acknowledge: async () => OFFLINE,
      answerQuery: async () => OFFLINE,
      report: async () => OFFLINE,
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
