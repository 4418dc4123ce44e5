/** Runs the orders of a protect job. They run in the background, and the job polls for the result. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod/mini";
import type { NodeOrder } from "#model/contract/agent/node-queries.ts";
import type { ProtectOrder, ProtectProgress } from "#model/contract/protect/protect-job.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import { retiredPath } from "#model/states/retirement.ts";
import type { HostedModule } from "../../modules/lifecycle/hosted-module.ts";
import { HostedMirror } from "../../modules/mirror/hosted-mirror.ts";
import { readRecord, writeRecordAsync } from "../../platform/atomic-file.ts";
import { sentence } from "../../platform/reports/sentence.ts";
import type { Handlers, NodeTask } from "../node-task.ts";
import { systemdUnits } from "../system/systemd-units.ts";
import { IdChangeError } from "../units/accounts/account-ids.ts";
import { type AlignPorts, alignAccounts, outdated } from "../units/accounts/align-accounts.ts";
import { nodeAccounts } from "../units/accounts/node-accounts.ts";
import { ImageIsCurrent, type MachineOrders } from "./machine-orders.ts";

/** A quick order is answered at once with its result. */
const ANSWER_WAIT_MS = 500;
const HANDBACK_POLL_MS = 250;
/** The removal follows its order at once. A later one is an operator's, which starts nothing. */
const HANDBACK_MS_MAX = 120_000;

/** The state before the job. `paused`: other services, stopped for a change of their ids. */
const Before = z.object({
  jobId: z.string(),
  active: z.array(z.string()),
  dependents: z.array(z.string()),
  paused: z.array(z.string()),
  /** The units start by themselves if the module's removal begins before `untilMs`. */
  handback: z.optional(z.object({ moduleId: z.string(), untilMs: z.number() })),
  mayHaveFailedOver: z.optional(z.boolean()),
  /** The directory of the image, if the whole system moves. */
  machineData: z.optional(z.string()),
});
type Before = z.infer<typeof Before>;

type Host = {
  readonly modules: ReadonlyMap<ModuleId, HostedModule>;
  readonly configuredModules: readonly ModuleId[];
  readonly isStopping: boolean;
};

/** The standby as this node sees it. */
type Pair = { readonly isPeerStarted: boolean; readonly isPeerCurrent: boolean };

function pairOf(hosted: HostedModule): Pair | null {
  if (!(hosted instanceof HostedMirror)) return null;
  const { isPeerStarted, durable } = hosted.module;
  const { nodeId, primary, joining, inSync } = durable;
  const isPeerCurrent = [primary, joining, ...inSync].some((id) => id !== null && id !== nodeId);
  return { isPeerStarted, isPeerCurrent };
}

const SYSTEM = { units: systemdUnits, accounts: nodeAccounts, pairOf };

export class ProtectTask implements NodeTask {
  readonly orders: Handlers<NodeOrder> = { protect: (order) => this.accept(order) };
  readonly #stateDirectory: string;
  readonly #host: () => Host;
  readonly #system: typeof SYSTEM;
  readonly #machine: MachineOrders;
  /** Only one protect job runs in a cluster at a time, so one record is enough. */
  readonly #path: string;
  #latest: { readonly key: string; readonly result: Promise<ProtectProgress> } | null = null;
  /** The module that is being removed, if its standby had no current copy at the handback order. */
  #leaving: HostedModule | null = null;
  #isFollowing = false;

  constructor(stateDirectory: string, host: () => Host, machine: MachineOrders, system = SYSTEM) {
    this.#stateDirectory = stateDirectory;
    this.#host = host;
    this.#system = system;
    this.#machine = machine;
    this.#path = join(stateDirectory, "protect.json");
  }

  start(): void {
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    const follow = async (): Promise<void> => {
      do await sleep(HANDBACK_POLL_MS, undefined, { ref: false });
      while (!this.#host().isStopping && (await this.followHandback(Date.now())));
    };
    // The job's own restore order remains, and reports the error.
    void follow()
      .catch(() => undefined)
      .finally(() => {
        this.#isFollowing = false;
      });
  }

  /** Restores the units without the control plane. Resolves with whether a handback is still due. */
  async followHandback(nowMs: number): Promise<boolean> {
    const before = this.#read();
    if (before?.handback === undefined) return false;
    const { jobId, handback } = before;
    const { modules, configuredModules } = this.#host();
    if (!configuredModules.includes(handback.moduleId)) {
      if (modules.has(handback.moduleId)) return true;
      await this.#once(`${jobId}/restore`, () => this.#restore(jobId, handback.moduleId));
    } else if (nowMs < handback.untilMs) return true;
    await this.#amend(jobId, { handback: undefined });
    return false;
  }

  async accept(order: ProtectOrder): Promise<ProtectProgress> {
    const { action, jobId, moduleId } = order;
    if (action === "handback") return await this.#handBack(order);
    const { modules, configuredModules } = this.#host();
    const needsModule = action === "confirm" || action === "conclude";
    if (!needsModule && (modules.has(moduleId) || configuredModules.includes(moduleId))) {
      return { state: "running", text: `Waiting until ${moduleId} is uninstalled.` };
    }
    const actions = {
      record: () => this.#record(order),
      prepare: () => this.#prepare(order),
      restore: () => this.#restore(jobId, moduleId, order.machine?.data),
      disable: () => this.#disable(order),
      equipSource: () => this.#begin(order).then(() => this.#machine.equip(order)),
      equipStandby: () => this.#machine.equip(order),
      copy: () => this.#machine.copy(order),
      confirm: () => this.#machine.confirm(order),
      conclude: () => this.#machine.conclude(order),
      discard: () => this.#machine.discard(order),
    };
    if (action === "restore") this.#machine.cancel(jobId);
    return await this.#poll(`${jobId}/${action}`, actions[action]);
  }

  async #poll(key: string, action: () => Promise<string>): Promise<ProtectProgress> {
    const ended = await Promise.race([this.#once(key, action), sleep(ANSWER_WAIT_MS, null)]);
    return ended ?? { state: "running", text: this.#machine.progress };
  }

  /** A standby that the control plane cannot reach would take over when this node stops. */
  async #handBack({ jobId, moduleId, machine }: ProtectOrder): Promise<ProtectProgress> {
    this.#machine.cancel(jobId);
    const hosted = this.#host().modules.get(moduleId) ?? null;
    const pair = hosted && this.#system.pairOf(hosted);
    if (pair?.isPeerStarted === true)
      return { state: "running", text: "The standby is still started, and could take over." };
    // The module still serves, so this is the last moment to refuse without an outage.
    const check = await this.#poll(`${jobId}/handback`, async () => {
      this.#read(jobId);
      return machine ? await this.#machine.checkRollBack(jobId, moduleId, machine.data) : "";
    });
    if (check.state !== "done") return check;
    this.#leaving = pair?.isPeerCurrent === false ? hosted : null;
    // A full state disk must not prevent the rollback, whose restore order needs no write.
    const handback = { moduleId, untilMs: Date.now() + HANDBACK_MS_MAX };
    await this.#amend(jobId, { handback }).catch(() => undefined);
    this.start();
    return { state: "done", text: `The units will start once ${moduleId} is uninstalled.` };
  }

  /** Orders run one after the other, and a repeated one gets the first result. */
  #once(key: string, action: () => Promise<string>): Promise<ProtectProgress> {
    if (this.#latest?.key !== key) {
      const previous = this.#latest?.result;
      this.#latest = { key, result: Promise.resolve(previous).then(() => this.#run(action)) };
    }
    return this.#latest.result;
  }

  async #run(action: () => Promise<string>): Promise<ProtectProgress> {
    this.#machine.progress = "";
    try {
      return { state: "done", text: sentence(await action()) };
    } catch (error) {
      const text =
        error instanceof IdChangeError && error.remedy !== ""
          ? `${error.message} (${error.remedy})`
          : describeError(error);
      return {
        state: "failed",
        text: sentence(text),
        ...(error instanceof ImageIsCurrent && { canBootAgain: true }),
      };
    }
  }

  #read(jobId?: string): Before | undefined {
    const record = readRecord(this.#path);
    if (record.kind === "none") return undefined;
    const before = Before.safeParse(record.kind === "read" ? record.value : null).data;
    if (before === undefined)
      throw new Error(
        `${this.#path} is damaged, so the units that ran before the job are unknown: check them, and remove that file`,
      );
    return jobId === undefined || before.jobId === jobId ? before : undefined;
  }

  async #amend(jobId: string, change: Partial<Before>): Promise<void> {
    const before = this.#read(jobId);
    if (before !== undefined) await writeRecordAsync(this.#path, { ...before, ...change });
  }

  /** A repeated order keeps the first record, because the units may have been stopped since. */
  async #remember(order: ProtectOrder): Promise<Before> {
    return this.#read(order.jobId) ?? (await this.#begin(order));
  }

  /** For a job's first order to its primary, before which no unit has been stopped. */
  async #begin({ jobId, units, machine }: ProtectOrder): Promise<Before> {
    const active = await this.#system.units.active(units);
    const dependents = await this.#system.units.dependents(units);
    const before = { jobId, active, dependents, paused: [], machineData: machine?.data };
    await writeRecordAsync(this.#path, before);
    return before;
  }

  /** If the application has moved since the plan, the primary has an older copy. */
  async #record(order: ProtectOrder): Promise<string> {
    const { active, dependents } = await this.#begin(order);
    const stopped = order.expected.runningOnPrimary.find((unit) => !active.includes(unit));
    if (stopped !== undefined) throw outdated(`${stopped} is not running`);
    const others =
      dependents.length === 0
        ? ""
        : ` These depend on them and will stop, so start them after the job: ${dependents.join(", ")}.`;
    return `Active: ${active.join(", ")}.${others}`;
  }

  #accounts(pause: (services: readonly string[]) => Promise<void>): AlignPorts {
    const replicated = [...this.#host().modules.values()]
      .flatMap((module) => (module instanceof HostedMirror ? module.trees : []))
      .map(({ path }) => path);
    return this.#system.accounts({ stateDirectory: this.#stateDirectory, replicated, pause });
  }

  async #prepare(order: ProtectOrder): Promise<string> {
    const { units } = this.#system;
    let before = await this.#remember(order);
    const started = order.expected.stoppedOnStandby.find((unit) => before.active.includes(unit));
    if (started !== undefined) throw outdated(`${started} is running`);
    await units.stop(order.units);
    const ports = this.#accounts(async (services) => {
      const active = await units.active(services);
      before = { ...before, paused: [...new Set([...before.paused, ...active])] };
      await writeRecordAsync(this.#path, before);
      await units.stop(active);
    });
    const changes = await ports
      .settle()
      .then(() => alignAccounts(ports, order.accounts))
      .finally(() => ports.settle())
      .finally(() => units.start(before.paused));
    const stopped = [...before.active, ...before.dependents];
    const summary = [
      ...(stopped.length > 0 ? [`stopped ${stopped.join(", ")}`] : []),
      ...changes,
      ...(before.paused.length > 0 ? [`restarted ${before.paused.join(", ")}`] : []),
    ].join("; ");
    return summary === "" ? "Nothing had to change." : summary.replace(/^./u, capital);
  }

  async #restore(jobId: string, moduleId: ModuleId, data?: string): Promise<string> {
    const leaving = this.#leaving;
    this.#leaving = null;
    if (leaving !== null && this.#system.pairOf(leaving)?.isPeerCurrent === true)
      await this.#amend(jobId, { mayHaveFailedOver: true });
    const {
      active = [],
      dependents = [],
      paused = [],
      mayHaveFailedOver,
      machineData = data,
    } = this.#read(jobId) ?? {};
    if (machineData !== undefined) {
      if (mayHaveFailedOver !== true)
        return await this.#machine.rollBack(jobId, moduleId, machineData);
      throw new Error(
        `The standby may have taken over during the removal, so the services stay stopped. Both nodes keep the machine's disk in ${machineData}.`,
      );
    }
    if (mayHaveFailedOver === true) {
      throw new Error(
        "The standby may have taken over during the removal. Start the units here only if they have not run there.",
      );
    }
    // The quorum state may name the primary of an earlier module with this name.
    if (active.length > 0) await this.#system.units.reinstate(moduleId);
    try {
      await this.#accounts(async () => undefined).settle();
    } finally {
      await this.#system.units.start([...paused, ...active, ...dependents]);
    }
    return active.length === 0 ? "No unit was active." : `Running as before: ${active.join(", ")}.`;
  }

  async #disable({ units, moduleId }: ProtectOrder): Promise<string> {
    await this.#system.units.stop(units);
    const disabled = await this.#system.units.disable(units);
    const state = disabled.length > 0 ? "are now stopped and disabled" : "stay stopped";
    return `The units ${state}, because their files are a copy of the primary's. To use them anyway, first run rm -f ${retiredPath(moduleId)} on that node.`;
  }
}

const capital = (letter: string): string => letter.toUpperCase();
