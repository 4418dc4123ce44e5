/** Compares this node with its peer's manifest, and brings it to that manifest. */

import { join } from "node:path";
import { listText } from "#model/protect/findings.ts";
import {
  compareManifest,
  type Difference,
  differenceTexts,
  isOptional,
  type LocalState,
  unattended,
} from "#model/standby/compare-manifest.ts";
import type { Entry, Manifest } from "#model/standby/manifest.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { imageIds } from "../inspection/container-images.ts";
import { lackingPackages, packageStamp } from "../inspection/package-database.ts";
import type { OnProgress, RunResult } from "../node-runs.ts";
import { type DigestCache, EntryReader } from "./entry-reader.ts";
import { feed, installAccounts, installPasswords } from "./install-accounts.ts";
import { installEntry, removeEntry } from "./install-entries.ts";
import { downloadPackages, installPackages, type PackagePorts } from "./install-packages.ts";
import { LocalAccounts } from "./local-accounts.ts";
import type { PeerReader } from "./peer-reader.ts";
import { ReplacedFiles } from "./replaced-files.ts";
import type { StandbyRecords } from "./standby-record.ts";
import { listUnitFiles } from "./unit-files.ts";
import { alignNewUnits, holdNewUnits, type Placement } from "./unit-states.ts";

export type SyncNode = {
  readonly stateDirectory: string;
  readonly records: StandbyRecords;
  /** The directories of all mirrors of this node. */
  replicated(): readonly string[];
  placementOf(moduleId: string): Placement;
  isServing(moduleId: string): boolean;
};

const packagesOf = (differences: readonly Difference[]): LocalState["packages"] =>
  differences.flatMap((one) => (one.kind === "package" ? one.package : []));

const countText = ({ length }: readonly string[]): string =>
  `${length} ${length === 1 ? "difference" : "differences"}`;

export class StandbySync {
  readonly peer: PeerReader;
  readonly #moduleId: string;
  readonly #node: SyncNode;
  readonly #cache: DigestCache = new Map();
  #packages: { manifest: Manifest; stamp: number; lacking: LocalState["packages"] } | null = null;

  constructor(moduleId: string, peer: PeerReader, node: SyncNode) {
    this.peer = peer;
    this.#moduleId = moduleId;
    this.#node = node;
  }

  async compare(manifest: Manifest): Promise<Difference[]> {
    const accounts = await LocalAccounts.read();
    const reader = new EntryReader(accounts, this.#cache);
    const entries = new Map<string, Entry>();
    for (const wanted of manifest.entries) {
      // Another mirror, or a network mount, provides a path that is not on this node's disks.
      const found = reader.isReadable(wanted.path)
        ? await reader.read(wanted.path, wanted.type === "file")
        : wanted;
      if (found !== null) entries.set(wanted.path, found);
    }
    const unlisted: string[] = [];
    for (const path of this.#node.records.read(this.#moduleId).installed ?? [])
      if (!entries.has(path) && (await reader.read(path, false)) !== null) unlisted.push(path);
    const stamp = await packageStamp();
    if (this.#packages?.manifest !== manifest || this.#packages.stamp !== stamp)
      this.#packages = { manifest, stamp, lacking: await lackingPackages(manifest.packages) };
    return compareManifest(manifest, {
      entries,
      packages: this.#packages.lacking,
      accounts: accounts.all,
      imageIds: await imageIds(manifest.images.map(({ name }) => name)),
      obsolete: await this.peer.gone(unlisted),
    });
  }

  /** Applies what needs no command. Returns those differences. */
  async follow(all: readonly Difference[]): Promise<Difference[]> {
    const differences = unattended(all);
    await this.#installAccounts(differences);
    await installPasswords(differences, this.#newReplaced());
    return differences;
  }

  async describe(manifest: Manifest): Promise<RunResult> {
    const all = await this.compare(manifest);
    const optional = all.filter(isOptional).map(({ text }) => `${text} (optional)`);
    const details = [...differenceTexts(all.filter((one) => !isOptional(one))), ...optional];
    return {
      state: "done",
      text: `${countText(details)} from ${this.peer.peering.peerId}`,
      details,
    };
  }

  async download(manifest: Manifest): Promise<RunResult> {
    const lacking = packagesOf(await this.compare(manifest));
    const names = (await downloadPackages(lacking, this.#packagePorts(manifest))).map(
      ({ name }) => name,
    );
    return {
      state: "done",
      text: names.length === 0 ? "No package is missing" : `Downloaded ${listText(names)}`,
    };
  }

  /** Accounts come before packages, which would otherwise create them with other ids. */
  async apply(manifest: Manifest, onProgress: OnProgress): Promise<RunResult> {
    const replaced = this.#newReplaced();
    const first = await this.compare(manifest);
    await this.#node.records.update(this.#moduleId, {
      trees: manifest.trees,
      jobTerms: manifest.jobTerms,
    });
    if (first.length === 0) return { state: "done", text: "Nothing had to change" };
    const [ports, unitsBefore] = [this.#packagePorts(manifest), await listUnitFiles()];
    onProgress("Downloading packages.");
    const packages = await downloadPackages(packagesOf(first), ports);
    await this.#installAccounts(first);
    this.#requireStandby();
    const placement = this.#node.placementOf(this.#moduleId);
    const release = await holdNewUnits(manifest, unitsBefore, this.#moduleId, placement);
    try {
      onProgress(`Installing ${packages.length} packages.`);
      await installPackages(packages, ports);
      const differences = await this.compare(manifest);
      await this.#installAccounts(differences);
      await installPasswords(differences, replaced);
      onProgress("Copying files and images.");
      await this.#installFiles(differences, replaced);
    } finally {
      await release();
      await alignNewUnits(manifest, unitsBefore);
    }
    const left = await this.compare(manifest);
    const errors = left.filter((one) => !isOptional(one));
    if (errors.length > 0) throw new Error(`still different: ${listText(differenceTexts(errors))}`);
    const details = differenceTexts(
      first.filter(({ text }) => !left.some((one) => one.text === text)),
    );
    const notes = [
      `Resolved ${countText(details)}`,
      ...(replaced.isUsed ? [`The previous files are in ${replaced.folder}`] : []),
      ...(left.length > 0
        ? [`Optional and not available: ${listText(packagesOf(left).map(({ name }) => name))}`]
        : []),
    ];
    return { state: "done", text: notes.join(". "), details };
  }

  /** A failover may come at any time. */
  #requireStandby(): void {
    if (this.#node.isServing(this.#moduleId))
      throw new Error(`this node has begun to serve ${this.#moduleId}, so the sync has ended`);
  }

  #newReplaced(): ReplacedFiles {
    return new ReplacedFiles(this.#node.stateDirectory, this.#moduleId);
  }

  #installAccounts(differences: readonly Difference[]): Promise<void> {
    const { stateDirectory, replicated } = this.#node;
    this.#requireStandby();
    return installAccounts(differences, { stateDirectory, replicated: replicated() });
  }

  async #entryPorts(replaced: ReplacedFiles): Promise<Parameters<typeof installEntry>[1]> {
    return {
      accounts: await LocalAccounts.read(),
      replaced,
      fetch: (path) => this.peer.stream({ what: "file", path }),
    };
  }

  async #installFiles(differences: readonly Difference[], replaced: ReplacedFiles): Promise<void> {
    const { records } = this.#node;
    const ports = await this.#entryPorts(replaced);
    const installed = new Set(records.read(this.#moduleId).installed);
    try {
      for (const one of differences) {
        this.#requireStandby();
        if (one.kind === "image")
          await feed(["podman", "load"], this.peer.stream({ what: "image", name: one.name }));
        if (one.kind === "obsolete")
          await removeEntry(one.path, replaced).then(() => installed.delete(one.path));
        if (one.kind !== "entry") continue;
        const { path, type } = one.entry;
        if ((await installEntry(one.entry, ports)) && (type === "file" || type === "link"))
          installed.add(path);
        if (path.startsWith("/etc/tmpfiles.d/"))
          await runProgram("systemd-tmpfiles", ["--create", path]);
      }
    } finally {
      await records.update(this.#moduleId, { installed: [...installed] });
    }
  }

  #packagePorts({ repositories }: Manifest): PackagePorts {
    return {
      peerId: this.peer.peering.peerId,
      log: join(this.#node.records.folder, "packages.log"),
      addRepositories: async () => {
        const ports = await this.#entryPorts(this.#newReplaced());
        const reader = new EntryReader(await LocalAccounts.read(), this.#cache);
        let hasAdded = false;
        for (const entry of repositories) {
          if ((await reader.read(entry.path, false)) === null)
            hasAdded = await installEntry(entry, ports);
        }
        return hasAdded;
      },
    };
  }
}
