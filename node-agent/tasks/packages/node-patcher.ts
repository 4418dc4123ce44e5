/**
 * Runs the orders of a patch job. Each runs as a unit of its own and leaves its result on
 * disk, because it may replace the agent or reboot the machine.
 */

import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod/mini";
import type { NodeOrder } from "#model/contract/agent/node-queries.ts";
import type { NodeReport } from "#model/contract/agent/report.ts";
import type { MachinePatchOrder, PatchOrder, PatchRun } from "#model/contract/jobs/patching.ts";
import { specIn } from "#model/machine/machine-spec.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { readRecord, writeRecordAsync } from "../../platform/atomic-file.ts";
import { hasReplacedProgram } from "../../platform/proc/process-table.ts";
import { sentence } from "../../platform/reports/sentence.ts";
import { systemdRun } from "../../platform/systemd/tools.ts";
import { readUnitStatus } from "../../platform/systemd/unit-properties.ts";
import type { Handlers, NodeTask } from "../node-task.ts";
import { PATCH_NODE, prepareMachineStep, readResult } from "./patch-script.ts";

const UNIT = "mirrorfarm-patch.service";
const POLL_MS = 500;

const Started = z.object({ runId: z.string(), bootId: z.string() });
type Started = z.infer<typeof Started>;

type PatcherOptions = {
  readonly nodeId: string;
  readonly stateDirectory: string;
  readonly bootId: string;
  controlPlaneUrl(): string;
  configOf(moduleId: string): ModuleConfig | undefined;
  dataProcessIds(): readonly number[];
  onChanged(): void;
};

export class NodePatcher implements NodeTask {
  readonly capabilities = ["patch", "machinePatch"] as const;
  readonly orders: Handlers<NodeOrder> = {
    patch: (order) => this.#accept(order.runId, async () => this.#nodeArguments(order)),
    patchMachine: (order) => this.#accept(order.runId, () => this.#machineArguments(order)),
  };
  readonly #options: PatcherOptions;
  readonly #folder: string;
  /** The latest order. */
  #run: PatchRun | null = null;

  constructor(options: PatcherOptions) {
    this.#options = options;
    this.#folder = join(options.stateDirectory, "patch");
    const record = readRecord(join(this.#folder, "run.json"));
    const { data: started } = Started.safeParse(record.kind === "read" ? record.value : null);
    if (started === undefined) return;
    this.#run = { runId: started.runId, state: "running", text: "" };
    void this.#awaitResult(started);
  }

  nodeReport(): Partial<NodeReport> {
    const oldProcesses = Object.entries({
      guard: [process.ppid],
      data: this.#options.dataProcessIds(),
    })
      .filter(([, ids]) => ids.some(hasReplacedProgram))
      .map(([name]) => name);
    return { patch: this.#run, ...(oldProcesses.length > 0 && { oldProcesses }) };
  }

  runningJob(): string | null {
    return this.#run?.state === "running" ? "patch" : null;
  }

  /** `prepare` returns the rest of systemd-run's arguments. */
  async #accept(runId: string, prepare: () => Promise<string[]>): Promise<void> {
    if (this.#run?.runId === runId) return;
    // dpkg must not be interrupted, even if the job that started it has given up.
    if (await isUnitRunning()) {
      this.#update({
        runId,
        state: "failed",
        text: `An earlier patch is still running as ${UNIT}.`,
      });
      return;
    }
    this.#update({ runId, state: "running", text: "" });
    try {
      const started = { runId, bootId: this.#options.bootId };
      await mkdir(this.#folder, { recursive: true, mode: 0o700 });
      await rm(join(this.#folder, "result"), { force: true });
      await writeRecordAsync(join(this.#folder, "run.json"), started);
      const unit = [`--unit=${UNIT}`, "--collect", `--working-directory=${this.#folder}`];
      await systemdRun.output([...unit, ...(await prepare())]);
      void this.#awaitResult(started);
    } catch (error) {
      this.#update({ runId, state: "failed", text: describeError(error) });
    }
  }

  async #machineArguments(order: MachinePatchOrder): Promise<string[]> {
    const config = this.#options.configOf(order.moduleId);
    if (config === undefined) throw new Error(`${order.moduleId} is not installed on this node`);
    const spec = specIn(order.moduleId, config);
    return [PATCH_NODE, ...(await prepareMachineStep(this.#folder, spec, order))];
  }

  #nodeArguments({ action, reboot, version, packages }: PatchOrder): string[] {
    const url = this.#options.controlPlaneUrl().replace(/\/$/, "");
    const packageSpecs = packages.map(
      ({ kind, sha256, path }) => `${kind},${sha256},${url}/${path}`,
    );
    return [
      // For the proxy settings.
      "--property=EnvironmentFile=-/etc/mirrorfarm/agent.conf",
      `--setenv=REBOOT=${reboot}`,
      `--setenv=RELEASE=${version}`,
      `--setenv=PACKAGES=${packageSpecs.join(" ")}`,
      PATCH_NODE,
      action,
    ];
  }

  async #awaitResult({ runId, bootId }: Started): Promise<void> {
    while (this.#run?.runId === runId && (await isUnitRunning()))
      await sleep(POLL_MS, undefined, { ref: false });
    const result = await this.#result(bootId !== this.#options.bootId);
    if (this.#run?.runId === runId) this.#update({ runId, ...result });
  }

  async #result(hasRebooted: boolean): Promise<Omit<PatchRun, "runId">> {
    const { state, text } = await readResult(this.#folder);
    if (state === "rebooting") {
      return hasRebooted
        ? { state: "done", text: "Rebooted." }
        : { state: "running", text: "Rebooting." };
    }
    if (state !== "crashed") return { state, text };
    const cause = hasRebooted ? "The node went down during this step" : text;
    const log = `${join(this.#folder, "log")} on ${this.#options.nodeId}`;
    return { state: "failed", text: `${cause} (see ${log})` };
  }

  #update(run: PatchRun): void {
    this.#run = { ...run, text: run.text && sentence(run.text) };
    this.#options.onChanged();
  }
}

/** If systemd does not respond, as during its own upgrade, the unit may still be running. */
const isUnitRunning = async (): Promise<boolean> =>
  !["inactive", "failed"].includes((await readUnitStatus(UNIT)).state);
