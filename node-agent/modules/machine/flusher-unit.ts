/** The agent's side of a machine's flusher (flusher-main.ts): runs it while this node serves. */

import { connect } from "node:net";
import { join, resolve } from "node:path";
import { newProblem } from "#model/problems/problem.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { installedCommand } from "../../platform/installation.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import type { ProblemList } from "../../platform/reports/problem-list.ts";
import { systemdRun } from "../../platform/systemd/tools.ts";
import { untilTick } from "../../platform/timers.ts";
import { Lines } from "../../storage/process/lines.ts";
import { type FlusherReply, type FlusherRequest, flusherSocket } from "./flusher-protocol.ts";

const PROGRAM = join(import.meta.dirname, "flusher-main.ts");
const CHECK_MS = 3_000;
/** The node is fenced meanwhile. Its resync or restart waits no longer for the unflushed files. */
const REPLY_MS_MAX = 10_000;
/** A flusher needs a moment to start, and to find a new boot. */
const FAILURES_TOLERATED = 2;
const PAUSE_REPORTED_MS_MIN = 1_000;
const PROPERTIES = [
  "Restart=on-failure",
  "OOMScoreAdjust=-900",
  // A shutdown of the node stops it after the agent has stopped the machine.
  "Before=mirrorfarm.service",
];

export type FlusherUnitOptions = {
  readonly moduleId: string;
  /** The module's folder in the state directory. */
  readonly folder: string;
  readonly image: string;
  readonly problems: ProblemList;
  readonly data: { readonly isServing: boolean };
  emit(event: ModuleEvent): void;
};

export class FlusherUnit {
  readonly #options: FlusherUnitOptions;
  /** Null until the first check, which also ends a flusher that an earlier agent has left. */
  #wasServing: boolean | null = null;
  #timer: NodeJS.Timeout | undefined;
  #failures = 0;

  constructor(options: FlusherUnitOptions) {
    this.#options = options;
  }

  /** Call whenever the node may have begun or ceased to serve. */
  follow(): void {
    if (this.#wasServing !== this.#options.data.isServing) void this.#check();
  }

  /** Resolves once the unflushed files are copied. Call it before the mount is aborted. */
  async abandon(): Promise<void> {
    await this.#ask("abandon");
  }

  /** Whether the machine is known to have stopped with all of its writes flushed. */
  async hasEndedFlushed(): Promise<boolean> {
    const reply = await this.#ask("keep");
    return typeof reply !== "string" && reply.hasEndedFlushed;
  }

  async #check(): Promise<void> {
    const { isServing } = this.#options.data;
    this.#wasServing = isServing;
    clearTimeout(this.#timer);
    if (isServing) this.#timer = setTimeout(() => void this.#check(), untilTick(CHECK_MS)).unref();
    const reply = await this.#ask(isServing ? "keep" : "end");
    if (!this.#options.data.isServing) this.#report(null);
    else if (reply === "absent") this.#report(await this.#start());
    else if (reply === "silent") this.#report("its flusher does not respond");
    else this.#onReply(reply);
  }

  #onReply({ error, pausedMs }: FlusherReply): void {
    this.#report(error);
    if (pausedMs < PAUSE_REPORTED_MS_MIN) return;
    const text = `the machine was paused for ${(pausedMs / 1000).toFixed(1)} s: a flush of its writes was late`;
    this.#options.emit({ kind: "decided", severity: "I", text });
  }

  #report(error: string | null): void {
    const { moduleId, problems } = this.#options;
    this.#failures = error === null ? 0 : this.#failures + 1;
    if (this.#failures <= FAILURES_TOLERATED) problems.clear("machineNotFlushed");
    else {
      const text = `a failover would lose the machine's recent writes: ${error}`;
      problems.set(newProblem("machineNotFlushed", text, { moduleId }));
    }
  }

  /** Returns why the flusher has not answered yet. */
  async #start(): Promise<string> {
    const { moduleId, folder, image } = this.#options;
    const unit = [`--unit=mirrorfarm-flush-${moduleId}`, `--description=Flusher of ${moduleId}`];
    const properties = PROPERTIES.map((property) => `--property=${property}`);
    const paths = [resolve(folder), image].map((path) => path.replaceAll("$", "$$$$"));
    const command = [...installedCommand(PROGRAM), moduleId, ...paths];
    return await systemdRun.output([...unit, "--collect", ...properties, ...command]).then(
      () => "its flusher is not running",
      (error: unknown) => describeError(error),
    );
  }

  #ask(request: FlusherRequest): Promise<FlusherReply | "absent" | "silent"> {
    const socket = connect(flusherSocket(this.#options.moduleId));
    const lines = new Lines<FlusherReply>(socket);
    lines.write(request);
    return new Promise<FlusherReply | "absent" | "silent">((answer) => {
      lines.onMessage = answer;
      socket.on("close", () => answer("absent"));
      socket.setTimeout(REPLY_MS_MAX, () => answer("silent"));
    }).finally(() => socket.destroy());
  }
}
