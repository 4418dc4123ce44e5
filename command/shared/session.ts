import { Command } from "commander";
import { shellQuote } from "#model/shared/shell-word.ts";
import { Api } from "./api.ts";
import { type Environment, hasContext, readContext } from "./context.ts";
import { escapedTerminal } from "./escaped-terminal.ts";
import { CliError, EXIT } from "./exit.ts";
import { ReleaseCheck } from "./release-check.ts";
import type { Terminal } from "./terminal.ts";

/**
 * The global options and clients that all commands share. Commands write data to standard output,
 * and progress and prompts to standard error, so that they work in pipelines.
 */
export class Session {
  readonly terminal: Terminal;
  readonly environment: Environment;
  readonly readInput: () => Promise<string>;
  readonly #root: Command;
  readonly #releaseCheck: ReleaseCheck;
  #api: Api | null = null;
  #status: number = EXIT.done;

  constructor(ports: RunPorts, root: Command, releaseCheck = new ReleaseCheck()) {
    this.terminal = escapedTerminal(ports.terminal);
    this.environment = ports.environment;
    this.readInput = ports.readInput;
    this.#root = root;
    this.#releaseCheck = releaseCheck;
  }

  get #options(): GlobalOptions {
    return this.#root.opts<GlobalOptions>();
  }

  get json(): boolean {
    return this.#options.json ?? false;
  }

  get isUtc(): boolean {
    return this.#options.utc ?? false;
  }

  /** Whether to connect to the local agent instead of the control plane. */
  get local(): boolean {
    return this.#options.local ?? false;
  }

  /** Whether `api` has a control plane to connect to. */
  get hasLogin(): boolean {
    return !this.local && hasContext(this.environment);
  }

  /** From `--cluster` or the environment. Null selects the only cluster. */
  get cluster(): string | null {
    return this.#options.cluster ?? this.environment["MIRRORFARM_CLUSTER"] ?? null;
  }

  get stateDirectory(): string {
    return this.#options.state;
  }

  /** The start of a printed command that addresses the same agent as this one. */
  get localCli(): string {
    const { state } = this.#options;
    if (this.#root.getOptionValueSource("state") === "default") return "mirrorfarm --local";
    return `mirrorfarm --local --state ${shellQuote(state)}`;
  }

  /** The exit code if the command does not throw. */
  get status(): number {
    return this.#status;
  }

  setStatus(status: number): void {
    this.#status = status;
  }

  api(cluster?: string): Api {
    if (this.local) {
      throw new CliError(EXIT.usage, "this command needs the control plane: omit --local");
    }
    // A server that is being reinstalled has no context file for a moment.
    if (cluster === undefined && this.#api !== null) return this.#api;
    const context = readContext(this.environment, cluster ?? this.#options.cluster ?? null);
    const api = new Api(context, this.terminal.signal, this.terminal.err, this.#releaseCheck);
    if (cluster === undefined) this.#api = api;
    return api;
  }

  /** A session for one step of a larger command. All its output goes to standard error. */
  stepIn(cluster: string): Session {
    const { environment, readInput } = this;
    const terminal = { ...this.terminal, out: this.terminal.err };
    const root = new Command()
      .setOptionValue("cluster", cluster)
      .setOptionValue("local", this.local);
    return new Session({ terminal, environment, readInput }, root, this.#releaseCheck);
  }
}

type GlobalOptions = {
  readonly json?: boolean;
  readonly utc?: boolean;
  readonly local?: boolean;
  readonly cluster?: string;
  readonly state: string;
};

/** The process's input and output, which tests replace. */
export type RunPorts = {
  readonly terminal: Terminal;
  readonly environment: Environment;
  /** All of standard input. */
  readonly readInput: () => Promise<string>;
};
