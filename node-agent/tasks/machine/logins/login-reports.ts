/** Runs read-logins.sh, on the node or in a machine. The agent itself opens no path in a machine. */
import { spawn } from "node:child_process";
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import { parseLogins } from "#model/machine/logins.ts";
import { rootCommand } from "../../../modules/machine/enter-machine.ts";
import { errorsOf, findRunningMachine } from "../../../modules/machine/running-machine.ts";
import { query } from "../../system/tools.ts";

const SCRIPT = join(import.meta.dirname, "read-logins.sh");
const REPORT_CHARS_MAX = 32 * 2 ** 20;
const SILENT_MS_MAX = 60_000;
const RESTART_MS = 3_000;
/** A login waits for no longer, so that a hung machine locks nobody out of the node. */
const FIRST_REPORT_MS_MAX = 5_000;
/**
 * The script arrives on descriptor 3, so that it stays out of the machine's process list. It runs in
 * the background, because a shutdown stops all processes: nsenter would then stop with its child,
 * never reap it, and keep the machine from ending.
 */
const RUN_INPUT = 'IFS= read -r -d "" script <&3; eval "$script" <&3 >&3 &';

/** Returns the complete reports in `output`, and the text that follows them. */
export function splitReports(output: string): { reports: Map<string, string>[]; rest: string } {
  const reports: Map<string, string>[] = [];
  const fields = output.split("\0");
  let [files, start] = [new Map<string, string>(), 0];
  for (let at = 0; at + 2 < fields.length; at += 2) {
    const [name = "", content = ""] = fields.slice(at, at + 2);
    if (name !== "") files.set(name, content);
    else {
      reports.push(files);
      [files, start] = [new Map(), at + 2];
    }
  }
  return { reports, rest: fields.slice(start).join("\0") };
}

export async function readNodeFiles(): Promise<ReadonlyMap<string, string>> {
  const [files] = splitReports(await query("bash", [SCRIPT, "once"])).reports;
  if (files === undefined) throw new Error("cannot read this node's accounts");
  return files;
}

/** `Logins` as JSON. */
export type LoginText = { readonly digest: string; readonly text: string };

/** Watches the logins of a machine on this node, for as long as they are requested. */
export class MachineLogins {
  readonly #moduleId: string;
  #stop: (() => void) | null = null;
  #latest: LoginText | null = null;
  #heardMs = Number.NEGATIVE_INFINITY;
  #askedMs = 0;

  constructor(moduleId: string) {
    this.#moduleId = moduleId;
  }

  /** Null while the logins are unknown. */
  read(): LoginText | null {
    this.#askedMs = performance.now();
    const silentMs = this.#askedMs - this.#heardMs;
    if (silentMs > SILENT_MS_MAX) this.#stop?.();
    if (this.#stop === null && silentMs > RESTART_MS && this.#isSound) this.#start();
    return this.#latest;
  }

  /** Starts a new watcher, whose first report includes every change before this call. */
  async readAgain(): Promise<LoginText | null> {
    this.#stop?.();
    if (!this.#isSound) return null;
    this.#askedMs = performance.now();
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, FIRST_REPORT_MS_MAX);
    this.#start(resolve);
    await promise;
    clearTimeout(timer);
    return this.#latest;
  }

  /** After an I/O error, an existing file can seem to be missing. */
  get #isSound(): boolean {
    const machine = findRunningMachine(this.#moduleId);
    return machine !== null && errorsOf(machine) === 0;
  }

  #start(onFirstResult?: () => void): void {
    const command = ["bash", "-c", RUN_INPUT, "mirrorfarm-logins", "watch"];
    const [program = "", ...args] = rootCommand(this.#moduleId, command);
    // Node closes a child's standard input when that child exits.
    const child = spawn(program, args, {
      cwd: "/",
      stdio: ["ignore", "ignore", "ignore", "pipe"],
    });
    const channel = child.stdio[3];
    const stop = (): void => {
      channel?.destroy();
      if (this.#stop === stop) [this.#stop, this.#latest] = [null, null];
      onFirstResult?.();
    };
    [this.#stop, this.#heardMs] = [stop, performance.now()];
    child.on("error", stop);
    if (!(channel instanceof Socket)) return;
    channel.on("error", stop).on("close", stop);
    channel.write(`${readFileSync(SCRIPT, "utf8")}\0`);
    let pending = "";
    channel.setEncoding("utf8").on("data", (chunk: string) => {
      pending += chunk;
      if (pending.length > REPORT_CHARS_MAX || !this.#isSound) return stop();
      if (!pending.endsWith("\0\0")) return;
      const { reports, rest } = splitReports(pending);
      pending = rest;
      this.#heardMs = performance.now();
      const files = reports.findLast(({ size }) => size > 0);
      if (files !== undefined) {
        const logins = parseLogins(files);
        const text = JSON.stringify(logins);
        this.#latest = logins && { digest: hash("sha256", text), text };
        onFirstResult?.();
      }
      if (this.#heardMs - this.#askedMs > SILENT_MS_MAX) stop();
    });
  }
}
