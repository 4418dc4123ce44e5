import { type ChildProcess, spawn } from "node:child_process";
import { startFromIoFlusher } from "../platform/linux/io-flusher.ts";
import { prioritize } from "../platform/overload/priority.ts";

/** The agent's socket to the guard. The environment variable passes its number. */
export const GUARD_DESCRIPTOR = 3;
export const GUARD_DESCRIPTOR_VARIABLE = "MIRRORFARM_GUARD_DESCRIPTOR";
/** A longer line cannot be a report, and is discarded. */
const LINE_BYTES_MAX = 1_048_576;

export type AgentListeners = {
  onLine(agent: AgentProcess, line: string): void;
  /** Called once, and never by the constructor. */
  onEnd(agent: AgentProcess, status: string, code: number | null): void;
  log(line: string): void;
};

/** A child of the guard, and the socket between the two. */
export class AgentProcess {
  #child: ChildProcess | null = null;

  constructor([file, ...args]: readonly [string, ...string[]], listeners: AgentListeners) {
    let hasEnded = false;
    const onEnd = (status: string, code: number | null): void => {
      if (hasEnded) return;
      hasEnded = true;
      listeners.onEnd(this, status, code);
    };
    try {
      // The guard ends a fence, so it must not wait for a fenced machine's writeback.
      this.#child = startFromIoFlusher(() =>
        spawn(file, args, {
          // In its own session the agent misses a terminal's Ctrl-C, so the guard can stop it gracefully.
          detached: true,
          stdio: ["ignore", "inherit", "inherit", "pipe"],
          env: { ...process.env, [GUARD_DESCRIPTOR_VARIABLE]: `${GUARD_DESCRIPTOR}` },
        }),
      );
    } catch (error) {
      // Node throws ENOMEM. If the guard exited, systemd would kill the data processes.
      setImmediate(() => onEnd(`failed to start: ${String(error)}`, null));
      return;
    }
    const child = this.#child;
    child.on("error", (cause) => listeners.log(`the agent: ${cause.message}`));
    child.once("exit", (code, signal) => onEnd(signal ?? `status ${code}`, code));
    // Without a process there is no exit event: spawn(2) itself failed.
    if (child.pid === undefined) setImmediate(() => onEnd("failed to start", null));
    else {
      prioritize(child.pid);
      this.#read((line) => listeners.onLine(this, line));
    }
  }

  kill(signal: NodeJS.Signals): void {
    this.#child?.kill(signal);
  }

  /** False if the agent has no socket. */
  write(text: string): boolean {
    const pipe = this.#child?.stdio[GUARD_DESCRIPTOR];
    if (!pipe || !("write" in pipe)) return false;
    pipe.write(text);
    return true;
  }

  #read(onLine: (line: string) => void): void {
    const pipe = this.#child?.stdio[GUARD_DESCRIPTOR];
    if (!pipe || !("setEncoding" in pipe)) return;
    let partialLine = "";
    pipe.setEncoding("utf8");
    pipe.on("data", (text: string) => {
      const lines = (partialLine + text).split("\n");
      partialLine = lines.pop() ?? "";
      if (partialLine.length > LINE_BYTES_MAX) partialLine = "";
      for (const line of lines) onLine(line);
    });
    pipe.on("error", () => {});
  }
}
