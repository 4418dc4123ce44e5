/** The lab of one run: two nodes with pre-written disks, and every target ready in them. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { LabCluster } from "../../lab/cluster.ts";
import { Lab } from "../../lab/lab.ts";
import type { VirtualMachine } from "../../lab/virtual-machine.ts";
import { DelayLine } from "./delay-line.ts";
import { ping, startFloor, startPingServer } from "./floor.ts";
import { startGlusterfs } from "./glusterfs.ts";
import { addMirror, restorePrimary, startFirstMirror, syncFingerprint } from "./mirrors.ts";
import type { BenchOptions } from "./options.ts";
import { makeSourceTree, type SourceTree } from "./source-tree.ts";
import { type NodeName, TARGETS, type TargetName } from "./targets.ts";
import type { Workload } from "./workload.ts";

const NODES: readonly NodeName[] = ["node1", "node2"];
/** Enough for all workloads, many of which share files. */
const DISK_MIB_MAX = 20 * 1024;
const DISK_MIB_MIN = 1024;
const WORKLOAD_MIB = 64;
const DISK_INODES = 500_000;
/** A block, an inode and a name. */
const DISK_BYTES_PER_FILE = 4608;
const PREWRITE_MS_MAX = 600_000;

export class BenchLab {
  readonly options: BenchOptions;
  readonly source: SourceTree;
  /** Targets that are not measured, and why. */
  readonly skipped: Partial<Record<TargetName, string>> = {};
  /** Modules by name. Those of individual workloads are created on first use. */
  readonly #mirrors = new Map<string, LabCluster>();
  readonly #lab: Lab;
  readonly log: (text: string) => void;
  #ending: Promise<void> | null = null;
  #line: DelayLine | null = null;
  /** Round-trip time of a 4 KiB request between the nodes, before any workload ran. */
  measuredRttMs = Number.NaN;

  private constructor(lab: Lab, source: SourceTree, setting: Setting) {
    this.#lab = lab;
    this.source = source;
    this.options = setting.options;
    this.log = setting.log;
  }

  /** Creates the machines and the source tree. `startTargets` prepares the targets. */
  static async up(setting: Setting): Promise<BenchLab> {
    const { options, log } = setting;
    const hasFiles = setting.workloads.some(({ name }) => name === "resync-unchanged");
    const files = hasFiles ? options.files : 0;
    const diskMiB = spaceMiBOf(setting) + Math.ceil((files * DISK_BYTES_PER_FILE) / 1024 / 1024);
    log(`making the lab, with disks of ${Math.round(diskMiB / 1024)} GiB`);
    const lab = await Lab.up({ diskMiB, diskInodes: DISK_INODES + files });
    try {
      const folder = join(lab.folder, "source");
      mkdirSync(folder);
      return new BenchLab(lab, await makeSourceTree(folder), setting);
    } catch (error) {
      await lab.down();
      throw error;
    }
  }

  /** Prepares the selected targets. Calls `idle` while only the first module runs, to measure an idle node. */
  async startTargets(
    selected: ReadonlySet<TargetName>,
    idle: () => Promise<void>,
  ): Promise<readonly TargetName[]> {
    this.log("writing all of both disks once");
    for (const node of NODES) await this.#prewrite(this.machine(node));
    for (const target of ["native", "dual"] as const) {
      for (const node of TARGETS[target].nodes) {
        await this.machine(node).mustExec(["mkdir", "-p", TARGETS[target].folder]);
      }
    }
    if (this.options.rttMs > 0) this.#line = await DelayLine.insert(this.#lab, this.options.rttMs);
    await startPingServer(this.machine("node2"));
    this.measuredRttMs = ((await ping(this, 1))["microseconds"] ?? Number.NaN) / 1000;
    this.log(`round-trip time: ${this.measuredRttMs.toFixed(2)} ms`);
    const first = { name: "bench-write", folder: TARGETS.write.folder, sync: "write" };
    this.#mirrors.set(first.name, await startFirstMirror(this.#lab, first, this.log));
    await idle();
    for (const mode of ["fsync", "disk", "writeback"] as const)
      if (selected.has(mode)) await this.#startMode(mode);
    if (selected.has("floor")) await startFloor(this.machine("node1"));
    if (this.options.peer === null) {
      this.skipped.glusterfs = "not asked for: --peer glusterfs";
    } else if (selected.has("glusterfs")) {
      this.log("starting GlusterFS");
      await startGlusterfs(this.#node("node1"), this.#node("node2"), TARGETS.glusterfs.folder);
    }
    for (const [name, reason] of Object.entries(this.skipped))
      this.log(`without ${name}: ${reason}`);
    return [...selected].filter((name) => this.skipped[name] === undefined);
  }

  machine(name: NodeName): VirtualMachine {
    return this.#lab.machine(name);
  }

  address(name: NodeName): string {
    return this.#lab.network.address(name);
  }

  get folder(): string {
    return this.#lab.folder;
  }

  /** Null without a delay line. */
  get roundTripsFile(): string | null {
    return this.#line?.countFile ?? null;
  }

  /** Sequential round trips between the nodes so far; NaN without a delay line. */
  async roundTrips(): Promise<number> {
    return (await this.#line?.roundTrips()) ?? Number.NaN;
  }

  /** A module of its own for a workload, with sync="write". */
  async mirror(name: string, folder: string): Promise<LabCluster> {
    const cluster =
      this.#mirrors.get(name) ?? (await addMirror(this.#lab, { name, folder, sync: "write" }));
    this.#mirrors.set(name, cluster);
    return cluster;
  }

  /**
   * Runs `measure`, and throws if the nodes fell out of sync meanwhile, which invalidates the
   * result. Only Mirrorfarm's own targets are checked.
   */
  async whileInSync<T>(target: TargetName, measure: () => Promise<T>): Promise<T> {
    const cluster = this.#mirrors.get(`bench-${target}`);
    if (cluster === undefined) return await measure();
    await restorePrimary(cluster);
    const before = await syncFingerprint(cluster);
    const result = await measure();
    const after = await syncFingerprint(cluster);
    if (after === before) return result;
    throw new Error(`the nodes were not in sync all the time: ${before}; then ${after}`);
  }

  /** The end of the agents' logs, for failure reports. */
  logs(): string {
    return this.#mirrors.get("bench-write")?.logs() ?? "";
  }

  /** True during teardown, when errors are expected. */
  get isEnding(): boolean {
    return this.#ending !== null;
  }

  /** Idempotent. */
  down(): Promise<void> {
    this.#ending ??= this.#takeDown();
    return this.#ending;
  }

  async #takeDown(): Promise<void> {
    for (const cluster of this.#mirrors.values()) await cluster.close();
    this.#line?.stop();
    await this.#lab.down();
  }

  async #startMode(mode: "fsync" | "disk" | "writeback"): Promise<void> {
    const [sync, writeback] = mode === "writeback" ? ["disk", "on"] : [mode, "off"];
    const name = `bench-${mode}`;
    this.log(`starting the module ${name}`);
    this.#mirrors.set(
      name,
      await addMirror(this.#lab, { name, folder: TARGETS[mode].folder, sync, writeback }),
    );
  }

  #node(name: NodeName) {
    return { machine: this.machine(name), address: this.address(name) };
  }

  /**
   * First writes to the sparse image are several times slower than later ones, so fill the disk
   * once to allocate every block.
   */
  async #prewrite(machine: VirtualMachine): Promise<void> {
    const script = `dd if=/dev/zero of=/srv/filler bs=1M status=none 2> /dev/null || true
      sync /srv/filler; rm /srv/filler; sync -f /srv`;
    await machine.mustExec(["sh", "-ec", script], { limitMs: PREWRITE_MS_MAX });
  }
}

type Setting = {
  readonly options: BenchOptions;
  readonly workloads: readonly Workload[];
  log(text: string): void;
};

function spaceMiBOf({ options, workloads }: Setting): number {
  if (options.workloads === null) return DISK_MIB_MAX;
  const needed = workloads.reduce(
    (sum, { targets, spaceMiB = WORKLOAD_MIB }) => sum + targets.length * spaceMiB,
    DISK_MIB_MIN,
  );
  return Math.min(needed, DISK_MIB_MAX);
}
