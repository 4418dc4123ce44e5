/**
 * The playground's status and actions, for the page and the terminal. The supervisor keeps working
 * through every fault that it injects, including a control plane outage. The `Shown` types are the
 * displayed status and the output of `--json`: `shape` is an icon, `word` a label, `why` a summary.
 */
import type { ClusterSnapshot, ModuleView } from "#model/contract/status/snapshot.ts";
import { describeNodeState } from "#model/states/node-state.ts";
import type { PlaygroundModule } from "./applications.ts";
import type { CloudRoute } from "./emulated-cloud.ts";
import type { Playground } from "./playground.ts";
import { nextCount, type WriteCount } from "./write-count.ts";

export type ShownNode = {
  readonly name: string;
  readonly shape: string;
  readonly word: string;
  readonly tone: "good" | "busy" | "warning" | "bad" | "";
  readonly serves: boolean;
  readonly replication: string;
};
export type ShownAction = {
  readonly id: string;
  readonly text: string;
  readonly isPossible: boolean;
};
export type ShownLoad = {
  /** "orders", "commits". */
  readonly noun: string;
  readonly acknowledged: number;
  readonly found: number | null;
  readonly lost: number;
  /** Missing because a restore has replaced the data. */
  readonly removed: number;
  readonly unknown: number;
  readonly isServed: boolean;
  readonly text: string;
};
/** The emulated cloud's routing. `isLed` is true if the address reaches a node. */
export type ShownCloud = { readonly title: string; readonly isLed: boolean; readonly text: string };
export type ShownFailover = {
  readonly title: string;
  readonly marks: readonly { readonly at: string; readonly node: string; readonly text: string }[];
};
export type Shown = {
  /** Null if the module's protocol is unknown. */
  readonly load: ShownLoad | null;
  /** Replaces `load` in that case: whether the service accepts connections. */
  readonly answer: { readonly isServed: boolean; readonly text: string } | null;
  readonly module: string;
  readonly address: string;
  readonly why: string;
  readonly nodes: readonly ShownNode[];
  /** The node states are stale, because the control plane is unreachable. */
  readonly isOld: boolean;
  readonly link: { readonly isCut: boolean };
  readonly control: { readonly isUp: boolean; readonly text: string };
  /** Null if no emulated cloud moves the address. */
  readonly cloud: ShownCloud | null;
  readonly actions: readonly ShownAction[];
  readonly failover: ShownFailover | null;
  readonly consoleUrl: string | null;
};

const POLL_MS = 500;
const COUNT_MS = 2_000;
const COUNT_PAUSE_FACTOR = 10;
const PROBE_MS_MAX = 400;
/** The service is shown as down after this long without a response. */
const OUTAGE_MS = 1_000;

const TONES: Readonly<Record<string, ShownNode["tone"]>> = {
  success: "good",
  progress: "busy",
  warning: "warning",
  error: "bad",
};

export class Supervisor {
  readonly #playground: Playground;
  readonly #module: PlaygroundModule;
  readonly #timers: NodeJS.Timeout[] = [];
  #snapshot: ClusterSnapshot | null = null;
  #isControlReachable = false;
  #lastCount: WriteCount | null = null;
  #failover: ShownFailover | null = null;
  /** Comes from the nodes' probes, so it is available during a control plane outage. */
  #serving: ReadonlySet<string> = new Set();
  #isClosed = false;
  #nextCountAtMs = 0;
  #reportedFailoverId: string | null = null;
  readonly #onFailover: (lines: readonly string[]) => void;

  constructor(
    playground: Playground,
    module: PlaygroundModule,
    onFailover: (lines: readonly string[]) => void,
  ) {
    this.#playground = playground;
    this.#module = module;
    this.#onFailover = onFailover;
    this.#repeat(() => this.#poll(), POLL_MS);
    this.#repeat(() => this.#count(), COUNT_MS);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  close(): void {
    this.#isClosed = true;
    for (const timer of this.#timers) clearTimeout(timer);
  }

  shown(): Shown {
    const view = this.#view();
    const { isCut, isControlRunning, consoleUrl } = this.#playground;
    const isUp = isControlRunning && this.#isControlReachable;
    return {
      load: this.#shownLoad(),
      answer: this.#shownConnection(),
      module: this.#module.name,
      address: this.#module.address(this.#playground.serviceHostPort),
      why: isUp ? (view?.why ?? "starting") : this.#summaryWithoutControl(),
      nodes: this.#playground.nodes.map(({ name }) => this.#node(name, view, !isUp)),
      isOld: !isUp,
      link: { isCut },
      control: { isUp, text: isUp ? grantText(view) : "" },
      cloud: shownCloud(this.#playground.cloudRoute),
      actions: this.#actions(view, isUp),
      failover: this.#failover,
      consoleUrl,
    };
  }

  /** Performs a button's action and returns a message. */
  async act(id: string): Promise<string> {
    const playground = this.#playground;
    if (!playground.isStarted) return "the playground is still starting";
    const [verb = "", name = ""] = id.split(":");
    switch (verb) {
      case "node":
        if (playground.isNodeRunning(name)) {
          await playground.killNode(name);
          return `killed all processes of ${name}`;
        }
        playground.startNode(name);
        return `restarting ${name}`;
      case "link":
        if (playground.isCut) playground.heal();
        else playground.cut();
        return playground.isCut ? "link cut: no traffic passes between the nodes" : "link restored";
      case "switch":
        return await this.#switchOver();
      case "control":
        if (playground.isControlRunning) {
          await playground.stopControl();
          return "control plane stopped; the service keeps running";
        }
        await playground.startControl();
        return "control plane started";
      default:
        return `unknown action "${id}"`;
    }
  }

  async #switchOver(): Promise<string> {
    const response = await this.#playground.operator?.command(this.#module.name, {
      kind: "switchover",
    });
    if (response === undefined) return "not started yet";
    return response.ok ? response.value.text : `refused: ${response.text}`;
  }

  #repeat(task: () => Promise<void>, everyMs: number): void {
    const slot = this.#timers.length;
    const schedule = () => {
      if (this.#isClosed) return;
      this.#timers[slot] = setTimeout(() => void task().finally(schedule), everyMs);
    };
    schedule();
  }

  #view(): ModuleView | null {
    return this.#snapshot?.modules.find((module) => module.id === this.#module.name) ?? null;
  }

  async #poll(): Promise<void> {
    this.#serving = await this.#servingNodes();
    const response = await this.#playground.operator?.snapshot();
    this.#isControlReachable = response?.ok === true;
    if (response?.ok !== true) return;
    this.#snapshot = response.value;
    await this.#reportFailover();
  }

  /** Reports each failover once, after the service has recovered. */
  async #reportFailover(): Promise<void> {
    const last = this.#view()?.lastFailover;
    if (last === undefined || last === null || last.kind === "start") return;
    if (last.serviceDownMs === null || last.id === this.#reportedFailoverId) return;
    const timeline = await this.#playground.operator?.failover(this.#module.name, last.id);
    if (timeline?.ok !== true) return;
    this.#reportedFailoverId = last.id;
    const seconds = (last.serviceDownMs / 1000).toFixed(1);
    const title = `${last.kind} from ${last.fromNode ?? "no node"} to ${last.toNode}: ${seconds} s`;
    const marks = timeline.value.marks.map((mark) => ({
      at: `+${(mark.offsetMs / 1000).toFixed(2)} s`,
      node: mark.node ?? "",
      text: mark.text,
    }));
    this.#failover = { title, marks };
    await this.#count();
    const load = this.#shownLoad();
    this.#onFailover([
      title,
      ...marks.map(({ at, node, text }) => `${at.padStart(9)}  ${node.padEnd(5)}  ${text}`),
      ...(load === null ? [] : [countText(load)]),
    ]);
  }

  /** A probe passes if the node is ready and holds a valid lease. */
  async #servingNodes(): Promise<ReadonlySet<string>> {
    const probes = this.#playground.nodes.map(async ({ name, probeUrl }) => {
      try {
        const signal = AbortSignal.timeout(PROBE_MS_MAX);
        const response = await fetch(`${probeUrl}/var/modules/${this.#module.name}/ready.txt`, {
          signal,
        });
        await response.text();
        return response.status === 200 ? [name] : [];
      } catch {
        return [];
      }
    });
    return new Set((await Promise.all(probes)).flat());
  }

  #summaryWithoutControl(): string {
    if (this.#playground.operator === null) return "starting";
    const [serving] = this.#serving;
    const now = serving === undefined ? "No node is serving." : `${serving} is serving.`;
    return `The control plane is down. ${now}`;
  }

  /** Counting loads the application, so the pause grows with the count's duration. */
  async #count(): Promise<void> {
    const startedMs = performance.now();
    if (startedMs < this.#nextCountAtMs) return;
    const atMs = Date.now();
    const missingIds = await this.#playground.load?.missingIds();
    const nowMs = performance.now();
    this.#nextCountAtMs = nowMs + COUNT_PAUSE_FACTOR * (nowMs - startedMs);
    if (missingIds === undefined || missingIds === null) return;
    const listed =
      missingIds.length === 0
        ? undefined
        : await this.#playground.operator?.backupJobs(this.#module.name);
    const jobs = listed?.ok ? listed.value.jobs : null;
    this.#lastCount = nextCount(this.#lastCount, atMs, missingIds, jobs);
  }

  #shownLoad(): ShownLoad | null {
    const { load } = this.#playground;
    if (load === null) return null;
    const { acknowledged, unknown, silentMs, perSecond } = load.counts();
    const count = this.#lastCount;
    const [lost, removed] = [count?.lostIds.size ?? 0, count?.removedIds.size ?? 0];
    const isServed = acknowledged > 0 && silentMs < OUTAGE_MS;
    const outageText = acknowledged === 0 ? "no first response" : "no response";
    return {
      noun: load.noun,
      acknowledged,
      unknown,
      lost,
      removed,
      isServed,
      // Writes acknowledged since the last count must not appear to be missing.
      found: count === null ? null : acknowledged - lost - removed,
      text: isServed
        ? `${perSecond} per second`
        : `${outageText} for ${(silentMs / 1000).toFixed(1)} s`,
    };
  }

  #shownConnection(): Shown["answer"] {
    const { monitor } = this.#playground;
    if (monitor === null) return null;
    const { silentMs, watchedMs } = monitor;
    const isServed = silentMs !== null && silentMs < OUTAGE_MS;
    if (isServed) return { isServed, text: "answers" };
    const seconds = ((silentMs ?? watchedMs) / 1000).toFixed(1);
    return {
      isServed,
      text: `${silentMs === null ? "no first response" : "no response"} for ${seconds} s`,
    };
  }

  #node(name: string, view: ModuleView | null, isStale: boolean): ShownNode {
    const entry = view?.nodes.find((node) => node.nodeId === name);
    // Ignore reports from before the node's restart.
    const isFromThisRun = (entry?.receivedAtMs ?? 0) > this.#playground.startedAtMs(name);
    const report = isFromThisRun ? (entry?.report ?? null) : null;
    const isRunning = this.#playground.isNodeRunning(name);
    if (!isRunning || report === null || entry === undefined) {
      const isDead = !isRunning && this.#playground.isStarted;
      const appearance = isDead
        ? ({ shape: "✕", word: "dead", tone: "bad" } as const)
        : ({ shape: "◌", word: "starting", tone: "busy" } as const);
      return { name, ...appearance, serves: false, replication: "" };
    }
    if (isStale) return this.#nodeWithoutControl(name);
    const { resync, attached } = report.replication ?? { resync: null, attached: false };
    const percent =
      resync === null || resync.totalBytes === 0
        ? null
        : (100 * resync.doneBytes) / resync.totalBytes;
    const appearance = describeNodeState({
      state: report.state,
      status: report.readiness,
      isFenced: report.quorum?.fenced ?? false,
      isReachable: !entry.silent,
      resyncPercent: percent,
    });
    const serves = ["PRIM", "ALONE"].includes(report.state) && !entry.silent;
    const isOutdated = report.quorum?.outdated ?? false;
    return {
      name,
      shape: appearance.shape,
      word: appearance.word,
      tone: TONES[appearance.tone] ?? "",
      serves: serves && report.readiness === "Ready",
      replication: entry.silent ? "" : replicationText(serves, attached, percent, isOutdated),
    };
  }

  /** Uses only the node's probe, because the last report is stale. */
  #nodeWithoutControl(name: string): ShownNode {
    const serves = this.#serving.has(name);
    const word = serves ? "serves" : "runs";
    const tone = serves ? "good" : "";
    const replication = "replication status is unavailable without the control plane";
    return { name, shape: serves ? "●" : "○", word, tone, serves, replication };
  }

  #actions(view: ModuleView | null, isControlUp: boolean): readonly ShownAction[] {
    const { isCut, isControlRunning, isStarted } = this.#playground;
    const isProtected = view?.health === "Protected";
    return [
      ...this.#playground.nodes.map(({ name }) => ({
        id: `node:${name}`,
        text: this.#playground.isNodeRunning(name) ? `Kill ${name}` : `Restart ${name}`,
        isPossible: isStarted,
      })),
      { id: "link", text: isCut ? "Restore the link" : "Cut the link", isPossible: isStarted },
      { id: "switch", text: "Switch over", isPossible: isControlUp && isProtected },
      {
        id: "control",
        text: isControlRunning ? "Stop control plane" : "Start control plane",
        isPossible: isStarted,
      },
    ];
  }
}

/** "3395 orders acknowledged, 3395 found", followed by any removed, unknown or lost writes. */
export function countText(load: ShownLoad): string {
  const unknown = load.unknown === 0 ? "" : `, ${load.unknown} unknown`;
  const removed = load.removed === 0 ? "" : `, ${load.removed} removed by a restore`;
  const lost = load.lost === 0 ? "" : `, ${load.lost} LOST`;
  return `${load.acknowledged} ${load.noun} acknowledged, ${load.found ?? "–"} found${removed}${unknown}${lost}`;
}

function replicationText(
  serves: boolean,
  isAttached: boolean,
  percent: number | null,
  isOutdated: boolean,
): string {
  if (percent !== null) return `resync ${Math.floor(percent)} %`;
  if (isAttached) return serves ? "replicating synchronously" : "in sync";
  if (serves) return "not replicating";
  return isOutdated ? "out of sync: cannot take over" : "";
}

function shownCloud(route: CloudRoute | null): ShownCloud | null {
  if (route === null) return null;
  const { cloud, address, node } = route;
  const text = `${address} routes to ${node ?? "no node"}`;
  return { title: `emulated cloud (${cloud})`, isLed: node !== null, text };
}

function grantText(view: ModuleView | null): string {
  const primary = view?.witness?.primary;
  const serving = view?.nodes.find((node) => node.nodeId === primary && !node.silent)?.report;
  const voters = serving?.quorum?.grant?.voters.join(", ");
  const epoch = view?.witness?.epoch ?? 0;
  if (voters === undefined) return `epoch ${epoch}`;
  return `epoch ${epoch}; lease granted by ${voters}`;
}
