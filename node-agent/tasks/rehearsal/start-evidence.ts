/** Whether a mirror's application has started on this node, with its current software and configuration. */
import { join } from "node:path";
import * as z from "zod/mini";
import type { RehearsalFacts } from "#model/contract/protect/standby.ts";
import { replicatedPathsOf } from "#model/module/contents.ts";
import { settingOf } from "#model/module/variables.ts";
import type { RehearsalAges } from "#model/protect/rehearsal-schedule.ts";
import { LOCAL_UNITS } from "#model/units/standby/inventory.ts";
import type { HostedMirror } from "../../modules/mirror/hosted-mirror.ts";
import { readRecord, writeRecordAsync } from "../../platform/atomic-file.ts";
import type { NodeInventory } from "../units/standby/node-inventory.ts";

const PACKAGE_DATABASES = ["/var/lib/dpkg/status", "/var/lib/rpm/rpmdb.sqlite"];
const CHECK_MS = 20_000;
/** A check takes at most this share of the time. */
const CHECK_SHARE = 0.01;

const Proof = z.object({
  atMs: z.number(),
  isRehearsal: z.boolean(),
  ownPaths: z.array(z.string()),
  fingerprint: z.string(),
});
type Proof = z.infer<typeof Proof>;

const Stored = z.object({
  proof: z.optional(Proof),
  attemptedAtMs: z.optional(z.number()),
  /** Of the last rehearsal, unless the application has started here since. */
  error: z.optional(z.string()),
});
type Stored = z.infer<typeof Stored>;

export type RehearsedMirror = Pick<
  HostedMirror,
  "module" | "installed" | "trees" | "watched" | "rehearsed"
>;

export const isInSync = ({ module: { control, target, hearsPeer } }: RehearsedMirror): boolean =>
  control.isStartWanted && target.state === "SECOND" && target.isReady && hearsPeer;

const ageOf = (atMs: number | undefined): number =>
  atMs === undefined ? Number.POSITIVE_INFINITY : Math.abs(Date.now() - atMs);

export class StartEvidence {
  readonly mirror: RehearsedMirror;
  readonly #path: string;
  readonly #inventory: NodeInventory;
  #stored: Stored;
  /** False until the stored proof has been compared with the files. */
  #isCurrent = false;
  /** The application of an earlier agent may have started with other files. */
  #wasUp = true;
  #nextCheckMs = 0;
  #waitingSinceMs = performance.now();

  constructor(mirror: RehearsedMirror, inventory: NodeInventory) {
    this.mirror = mirror;
    this.#inventory = inventory;
    this.#path = join(mirror.watched.folder, "rehearsal.json");
    const record = readRecord(this.#path);
    this.#stored = Stored.safeParse(record.kind === "read" ? record.value : null).data ?? {};
  }

  get error(): string | undefined {
    return this.#stored.error;
  }

  get proof(): RehearsalFacts["proof"] {
    const { proof } = this.#stored;
    return this.#isCurrent && proof
      ? { atMs: proof.atMs, isRehearsal: proof.isRehearsal }
      : undefined;
  }

  get ages(): RehearsalAges {
    return {
      waitingMs: performance.now() - this.#waitingSinceMs,
      proofMs: ageOf(this.proof?.atMs),
      lastAttemptMs: ageOf(this.#stored.attemptedAtMs),
      hasFailed: this.error !== undefined,
    };
  }

  /** Call about once a second, and never twice at a time. */
  async poll(): Promise<void> {
    const { application } = this.mirror.module.service;
    const isUp = application.isServing;
    const hasStarted = isUp && !this.#wasUp;
    this.#wasUp = isUp;
    if (hasStarted) await this.accept(await this.draft(false));
    if (isInSync(this.mirror)) return await this.#check();
    this.#waitingSinceMs = performance.now();
    this.#nextCheckMs = 0;
  }

  /** The proof that a start with the current files would give. */
  async draft(isRehearsal: boolean): Promise<Proof | null> {
    const ownPaths = [
      ...PACKAGE_DATABASES,
      ...this.mirror.module.service.units.flatMap((unit) => [
        `${LOCAL_UNITS}/${unit}`,
        `${LOCAL_UNITS}/${unit}.d`,
      ]),
    ];
    const fingerprint = await this.#fingerprint(ownPaths);
    return fingerprint === null ? null : { atMs: Date.now(), isRehearsal, ownPaths, fingerprint };
  }

  accept(proof: Proof | null): Promise<void> {
    this.#isCurrent = proof !== null;
    this.mirror.module.service.application.onStartProved();
    return this.#save({ proof: proof ?? undefined, error: undefined });
  }

  reject(error: string): Promise<void> {
    return this.#save({ proof: undefined, error });
  }

  /** The proof counts again once it has been compared with the files. */
  doubt(): void {
    [this.#isCurrent, this.#nextCheckMs, this.#waitingSinceMs] = [false, 0, performance.now()];
  }

  noteAttempt(): Promise<void> {
    return this.#save({ attemptedAtMs: Date.now() });
  }

  /** Null if the files could not be read. */
  async #fingerprint(own: readonly string[]): Promise<string | null> {
    const { config, sha256 } = this.mirror.installed;
    const parts = await Promise.all([
      this.#inventory.ask("fingerprint", { own, replicated: replicatedPathsOf(config) }),
      settingOf(config, "STANDBY_SYNC") ? this.#inventory.ask("digest", null, undefined, true) : "",
    ]).catch(() => null);
    return parts && `${sha256} ${parts.join("")}`;
  }

  async #check(): Promise<void> {
    const { proof } = this.#stored;
    const startedMs = performance.now();
    if (proof === undefined || startedMs < this.#nextCheckMs) return;
    const fingerprint = await this.#fingerprint(proof.ownPaths);
    this.#nextCheckMs =
      startedMs + Math.max(CHECK_MS, (performance.now() - startedMs) / CHECK_SHARE);
    if (proof !== this.#stored.proof) return;
    if (this.#isCurrent && fingerprint !== proof.fingerprint) this.#waitingSinceMs = startedMs;
    this.#isCurrent = fingerprint === proof.fingerprint;
  }

  /** A full state disk loses the evidence at the next restart, which is safe. */
  async #save(change: Stored): Promise<void> {
    this.#stored = { ...this.#stored, ...change };
    await writeRecordAsync(this.#path, this.#stored).catch(() => undefined);
  }
}
