import { type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import {
  type VerbRequest,
  type VerbResult,
  verbPath,
} from "../../node-agent/modules/lifecycle/safekit-verbs.ts";
import { host } from "../../node-agent/platform/host.ts";
import type { LocalStatus } from "../local/local-agent.ts";
import type { Environment } from "../shared/context.ts";
import { CliError, EXIT } from "../shared/exit.ts";

export type SafekitPorts = {
  readonly stateDirectory: string;
  readonly environment: Environment;
  out(text: string): void;
  err(text: string): void;
};

export type Arguments = {
  readonly words: readonly string[];
  /** By letter, or by name for long options. A flag has the value "". */
  readonly options: ReadonlyMap<string, string>;
};

const RESPONSE_MS_MAX = 15_000;
/** `config` runs two scripts of up to two minutes each. */
const SCRIPTS_MS_MAX = 250_000;

export const usageError = (message: string): CliError => new CliError(EXIT.usage, message);

/** One verb for one node. Scripts call verbs in loops, so the CLI and its schemas load on demand. */
export class Invocation implements Arguments {
  readonly ports: SafekitPorts;
  readonly words: readonly string[];
  readonly options: ReadonlyMap<string, string>;
  /** Null: this node. */
  readonly host: string | null;

  constructor(ports: SafekitPorts, { words, options }: Arguments, host: string | null = null) {
    this.ports = ports;
    this.words = words;
    this.options = options;
    this.host = host;
  }

  get namedModule(): string | undefined {
    const name = this.options.get("m") ?? (this.ports.environment["SAFEMODULE"] || undefined);
    if (name === undefined || /^\w[\w.-]*$/.test(name)) return name;
    throw usageError(`invalid module name "${name}": see safekit module list`);
  }

  get moduleId(): string {
    const name = this.namedModule;
    if (name === undefined) throw usageError("no module specified: use -m NAME or set SAFEMODULE");
    return name;
  }

  /** Returns the exit code of success. */
  print(lines: readonly string[]): number {
    this.ports.out(lines.map((line) => `${line}\n`).join(""));
    return EXIT.done;
  }

  requestVerb(verb: VerbRequest["verb"], change: Partial<VerbRequest> = {}): Promise<VerbResult> {
    const body: VerbRequest = {
      verb,
      moduleId: change.moduleId ?? this.moduleId,
      words: this.words,
      identity: this.options.get("i") ?? null,
      resource: this.options.get("r") ?? null,
      value: this.options.get("v") ?? null,
      script: this.ports.environment["MIRRORFARM_SCRIPT"],
      ...change,
    };
    const runsScripts = ["config", "deconfig", "confcheck", "update"].includes(verb);
    return this.#call(
      verbPath(body.moduleId),
      runsScripts ? SCRIPTS_MS_MAX : RESPONSE_MS_MAX,
      body,
    );
  }

  /** Sends a verb to this node's agent and prints the answer. */
  async send(verb: VerbRequest["verb"], change: Partial<VerbRequest> = {}): Promise<number> {
    const { exitCode, output, error } = await this.requestVerb(verb, change);
    this.ports.out(output);
    this.ports.err(error);
    return exitCode;
  }

  status(): Promise<LocalStatus> {
    return this.#call("/v1/status", RESPONSE_MS_MAX);
  }

  async snapshot(): Promise<ClusterSnapshot> {
    const { Api } = await import("../shared/api.ts");
    const { readContext } = await import("../shared/context.ts");
    const context = readContext(this.ports.environment, (await this.status()).clusterId);
    return await new Api(context, AbortSignal.timeout(RESPONSE_MS_MAX)).snapshot();
  }

  async allReports(): Promise<readonly ModuleReport[]> {
    if (this.host === null) return (await this.status()).report.modules;
    const { modules } = await this.snapshot();
    const views = modules.flatMap(({ nodes }) =>
      nodes.filter(({ nodeId }) => nodeId === this.host),
    );
    if (views.some(({ silent }) => silent)) {
      throw new CliError(EXIT.unreachable, `${this.host} is not reporting to the control plane`);
    }
    return views.flatMap(({ report }) => report ?? []);
  }

  async report(): Promise<ModuleReport> {
    const { moduleId } = this;
    const report = (await this.allReports()).find((module) => module.moduleId === moduleId);
    if (report !== undefined) return report;
    throw new CliError(EXIT.failed, `unknown module "${moduleId}": see safekit module list`);
  }

  /** The named module, or all of them. */
  async reports(): Promise<readonly ModuleReport[]> {
    return this.namedModule === undefined ? await this.allReports() : [await this.report()];
  }

  /** Runs a `mirrorfarm` command on this node's cluster. */
  async mirrorfarm(...args: string[]): Promise<number> {
    const { run } = await import("../command-tree.ts");
    const { processTerminal } = await import("../shared/terminal.ts");
    const { clusterId } = await this.status();
    return await run(["--state", this.ports.stateDirectory, "--cluster", clusterId, ...args], {
      terminal: processTerminal(new AbortController().signal),
      environment: this.ports.environment,
      readInput: () => text(process.stdin),
    });
  }

  async #call<Body>(path: string, timeout: number, body?: VerbRequest): Promise<Body> {
    const socketPath = host.localEndpoint(join(this.ports.stateDirectory, "agent.sock"));
    const method = body === undefined ? "GET" : "POST";
    const [response, content] = await new Promise<[IncomingMessage, string]>((resolve, reject) => {
      const sent = request({ socketPath, path, method, timeout, agent: false }, (incoming) => {
        text(incoming).then((received) => resolve([incoming, received]), reject);
      });
      sent.once("timeout", () => sent.destroy(new Error("timeout")));
      sent.once("error", ({ message }) =>
        reject(new CliError(EXIT.unreachable, `cannot reach the agent (${message})`)),
      );
      sent.end(JSON.stringify(body));
    });
    const parsed = JSON.parse(content);
    if (response.statusCode === 200) return parsed;
    throw new CliError(EXIT.failed, String(parsed.message));
  }
}
