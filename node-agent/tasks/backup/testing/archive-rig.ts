/** Continuous backups of two engines with real mounts. The test takes the place of the agents' timer. */

import { mkdirSync, mkdtempSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { onTestFinished } from "vitest";
import { baseFor, type Period, restorablePeriods } from "#model/backup/restore-point.ts";
import { mergeLists } from "#model/backup/timeline.ts";
import type { Backup, BackupSettings } from "#model/contract/jobs/backups.ts";
import { encodeFrame } from "../../../cluster/peer/message-frames.ts";
import { PeerUnavailable } from "../../../cluster/peer/peer-calls.ts";
import { digestAt } from "../../../storage/engine/testing/disk-changes.ts";
import { TestPair, unwrap } from "../../../storage/engine/testing/pair.ts";
import type { BackupRepository, StoredBackup } from "../backup-repository.ts";
import { restoreToDirectory } from "../fetch-files.ts";
import { ModuleArchive } from "../module-archive.ts";
import { ModuleBackups } from "../module-backups.ts";
import { LogRequest, PeerLogs } from "../peer-logs.ts";
import { findSource } from "../restore-source.ts";
import { BackupRig } from "./backup-rig.ts";

const WAIT_MS_MAX = 120_000;

const SIDES = ["a", "b"] as const;

type Side = (typeof SIDES)[number];
type Listed = StoredBackup & Pick<Backup, "window"> & { readonly side: Side };
type Agent = { readonly backups: ModuleBackups; readonly archive: ModuleArchive };
/** The digest of each tree at one time. */
export type Moment = { readonly atMs: number; readonly digests: readonly string[] };

export class ArchiveRig {
  readonly pair: TestPair = new TestPair();
  readonly repository: BackupRig;
  /** The repository that each node uses. */
  readonly targets: Record<Side, BackupRig>;
  readonly settings: BackupSettings;
  readonly events: string[] = [];
  readonly agents: Record<Side, Agent>;
  primary: Side = "a";
  hearsPeer = true;
  /** This agent neither runs its timer nor answers its peer. */
  stoppedAgent: Side | null = null;
  /** May change an agent's answer to its peer, or throw. */
  onAnswer: (answer: { data?: string }) => unknown = (answer) => answer;
  /** Added to the agents' uptime. */
  passedMs = 0;
  trees: readonly number[] = [0, 1];
  readonly #spoolBytesMax: number | undefined;
  #epoch = 1;

  private constructor(repository: BackupRig, spoolBytesMax: number | undefined) {
    this.repository = repository;
    this.targets = { a: repository, b: repository };
    this.settings = repository.settings;
    this.#spoolBytesMax = spoolBytesMax;
    this.agents = { a: this.newAgent("a"), b: this.newAgent("b") };
  }

  /** Returns with a first base. `mountDisks` returns the function that unmounts them. */
  static async create(
    keep = "all",
    spoolBytesMax?: number,
    mountDisks?: (pair: TestPair) => () => void,
  ): Promise<ArchiveRig> {
    const repository = await BackupRig.create({ archiveEveryMs: 200, keep });
    return await ArchiveRig.using(repository, spoolBytesMax, mountDisks);
  }

  /** As `create`, for a repository whose settings have `archiveEveryMs`. */
  static async using(
    repository: BackupRig,
    spoolBytesMax?: number,
    mountDisks?: (pair: TestPair) => () => void,
  ): Promise<ArchiveRig> {
    const rig = new ArchiveRig(repository, spoolBytesMax);
    const unmount = mountDisks?.(rig.pair);
    onTestFinished(async () => {
      await rig.pair.a.close();
      unmount?.();
      await rig.pair.close();
    });
    await rig.pair.open({ trees: rig.trees.length });
    await rig.#connect();
    await rig.pair.attach();
    await rig.pair.b.waitFor("attached");
    await rig.takeBase();
    return rig;
  }

  /** Gives the secondary a repository of its own, as a directory that is not shared does. */
  async separateTargets(): Promise<void> {
    this.targets.b = await BackupRig.create({}, true);
  }

  /** A directory on the primary's mount. */
  live(tree = 0): string {
    return this.pair[this.primary].tree(tree);
  }

  /** What the agent's timer does once, on both nodes. */
  async tick(): Promise<void> {
    for (const side of SIDES.filter((one) => one !== this.stoppedAgent)) {
      const { archive } = this.agents[side];
      await archive.poll(this.settings);
      await archive.upload(this.settings);
      await archive.copyFromPeer(this.settings);
      if (archive.isDue(this.settings)) await archive.runSchedule(this.settings);
    }
  }

  async takeBase(): Promise<void> {
    this.passedMs += 1_001;
    await this.agents[this.primary].backups.backUp(this.settings, () => undefined);
  }

  async moment(): Promise<Moment> {
    const node = this.pair[this.primary];
    await unwrap(node.engine.flush());
    await sleep(2);
    const atMs = Date.now();
    await sleep(2);
    return { atMs, digests: this.trees.map((tree) => digestAt(node.real(tree))) };
  }

  /** Runs the timer until the primary reports that `atMs` is restorable. */
  async archiveUpTo(atMs: number): Promise<void> {
    const endMs = performance.now() + WAIT_MS_MAX;
    while ((this.agents[this.primary].backups.facts(this.settings).archived?.atMs ?? 0) < atMs) {
      if (performance.now() > endMs) throw new Error(`not archived: ${this.events.join(", ")}`);
      await sleep(100);
      this.passedMs += 1_000;
      await this.tick();
    }
  }

  /** The primary closes after its peer has taken over, as it does in a cluster. */
  async promotePeer(beforeClose: () => Promise<void> = async () => undefined): Promise<void> {
    const old = this.pair[this.primary];
    this.primary = this.primary === "a" ? "b" : "a";
    const node = this.pair[this.primary];
    this.#epoch += 1;
    await unwrap(node.engine.refuseBelow(this.#epoch));
    await unwrap(node.engine.drain());
    await beforeClose();
    old.dropLease();
    node.holdLease(this.#epoch);
    await unwrap(node.engine.serve({ epoch: this.#epoch, ackBy: "none" }));
    await old.close();
  }

  /** Stops both engines, and starts only the primary's again. */
  async restart(whileStopped: () => Promise<unknown>): Promise<void> {
    await unwrap(this.pair[this.primary].engine.flush());
    for (const side of ["a", "b"] as const) await this.pair[side].close();
    await whileStopped();
    await this.pair.reopen(this.primary, { trees: this.trees.length });
    await this.#connect();
    this.#epoch += 1;
    this.pair[this.primary].holdLease(this.#epoch);
    await unwrap(this.pair[this.primary].engine.serve({ epoch: this.#epoch, ackBy: "none" }));
  }

  /** Restarts the secondary's engine, and resyncs it. */
  async rejoin(whileAlone: () => Promise<void> = async () => undefined): Promise<void> {
    const [side, epoch] = [this.primary === "a" ? "b" : "a", this.#epoch] as const;
    const primary = this.pair[this.primary];
    await unwrap(primary.engine.acknowledgeAlone(epoch));
    await this.pair[side].close();
    await whileAlone();
    await this.pair.reopen(side);
    await this.#connect();
    await unwrap(this.pair[side].engine.follow({ epoch }));
    primary.events.length = 0;
    await unwrap(primary.engine.startResync({ epoch }));
    await Promise.all([primary, this.pair[side]].map((node) => node.waitFor("attached", 25_000)));
    await unwrap(primary.engine.requirePeer(epoch));
  }

  async periods(): Promise<Period[]> {
    return restorablePeriods(await this.listed());
  }

  /** Restores to a new directory. Without `backupId`, uses the base that the command would. */
  async restore(atMs: number, backupId?: string): Promise<Moment> {
    const listed = await this.listed();
    const { id, side = "a" } =
      listed.find((one) => one.id === backupId) ?? baseFor(listed, atMs) ?? listed.at(-1) ?? {};
    const node = this.targets.a === this.targets.b ? this.primary : side;
    const repository = this.targets[node].open(this.agents[node].backups.guard(this.settings));
    const source = await findSource(repository, { backupId: id, atMs });
    const to = mkdtempSync(`${this.pair.folder}/to-`);
    await restoreToDirectory(repository, source, to, "node1");
    const digests = source.changes?.paths.map((path) => digestAt(to + path)) ?? [];
    return { atMs, digests };
  }

  newAgent(side: Side): Agent {
    const folder = `${this.pair.folder}/agent-${side}`;
    mkdirSync(folder, { recursive: true });
    const shared = {
      nodeId: this.pair[side].name,
      folder,
      clock: () => ({
        atMs: Date.now(),
        bootId: "boot",
        uptimeMs: Math.round(performance.now()) + this.passedMs,
      }),
      emit: ({ text }: { readonly text: string }) => this.events.push(text),
      open: (settings: BackupSettings): BackupRepository =>
        this.targets[side].open({ pin: backups.guard(settings).pin }, side),
    };
    const other = side === "a" ? "b" : "a";
    const call = async (_id: string, body: unknown): Promise<unknown> => {
      if (other === this.stoppedAgent) throw new PeerUnavailable("the link is down");
      const answer = await this.agents[other].archive.answerPeer(
        this.settings,
        LogRequest.parse(body),
      );
      return this.onAnswer(JSON.parse(String(encodeFrame(answer)?.subarray(4))));
    };
    const backups: ModuleBackups = new ModuleBackups({
      ...shared,
      source: () => ({
        engine: this.pair[side].engine,
        isResponsible: side === this.primary,
        writeBack: async () => undefined,
        confirmCurrent: async () => true,
      }),
      archivePath: () => `${this.repository.base}/archive`,
      onChanged: () => undefined,
    });
    const archive = new ModuleArchive({
      ...shared,
      backups,
      spoolBytesMax: this.#spoolBytesMax,
      source: () => ({
        engine: this.pair[side].engine,
        takesBases: side === this.primary,
        hearsPeer: this.hearsPeer,
        peer: new PeerLogs({ call }, "app"),
      }),
    });
    return { backups, archive };
  }

  /** Newest first. */
  async listed(): Promise<Listed[]> {
    let all: Listed[] = [];
    for (const side of this.targets.a === this.targets.b ? SIDES.slice(0, 1) : SIDES) {
      const { backups, logs } = await this.targets[side].open().list();
      const own = backups.map((backup) => ({ ...backup, side, window: logs.windowOf(backup.log) }));
      all = mergeLists(all, own);
    }
    return all;
  }

  async #connect(): Promise<void> {
    // The relay runs on this thread, so synchronous writes must bypass it.
    this.pair.a.engine.setPeer([{ host: "127.0.0.1", port: this.pair.b.port }]);
    for (const { archive } of Object.values(this.agents)) await archive.poll(this.settings);
  }
}
