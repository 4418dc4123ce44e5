/** Compares this node with its peer's manifest, and brings it to that manifest. */

import { lstat } from "node:fs/promises";
import { join } from "node:path";
import { AbsolutePath } from "#model/contract/protect/protect-terms.ts";
import {
  type NeededPackage,
  RUN_DETAILS_MAX,
  type SyncSelection,
} from "#model/contract/protect/standby.ts";
import { isInside } from "#model/module/directory.ts";
import { prefixesOf } from "#model/protect/classify-path.ts";
import { listText } from "#model/protect/findings.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { compareAccounts } from "#model/units/standby/compare-accounts.ts";
import {
  type Difference,
  differenceLines,
  isOpen,
  isSelected,
  type Selection,
  smallTreesFirst,
  unattended,
} from "#model/units/standby/difference.ts";
import type { Manifest } from "#model/units/standby/manifest.ts";
import { PeerUnavailable } from "../../../cluster/peer/peer-calls.ts";
import { runProgram } from "../../../platform/exec-file.ts";
import type { OnProgress, RunResult } from "../../node-runs.ts";
import { feed } from "../../system/feed.ts";
import {
  downloadPackages,
  installPackages,
  type PackagePorts,
} from "../../system/install-packages.ts";
import { installAccounts, installLogins } from "./install-accounts.ts";
import { installEntry, removeEntry } from "./install-entries.ts";
import { LocalAccounts } from "./local-accounts.ts";
import type { NodeInventory } from "./node-inventory.ts";
import type { PeerReader } from "./peer-reader.ts";
import { ReplacedFiles } from "./replaced-files.ts";
import { StandbyComparison } from "./standby-comparison.ts";
import type { StandbyRecords } from "./standby-record.ts";
import { listUnitFiles } from "./unit-files.ts";
import { alignNewUnits, holdNewUnits, type Placement } from "./unit-states.ts";

export type SyncNode = {
  readonly stateDirectory: string;
  readonly records: StandbyRecords;
  readonly inventory: NodeInventory;
  /** The directories of all mirrors of this node. */
  replicated(): readonly string[];
  placementOf(moduleId: string): Placement;
  isServing(moduleId: string): boolean;
};

const packagesOf = (differences: readonly Difference[]): NeededPackage[] =>
  differences.flatMap((one) => (one.kind === "package" ? one.package : []));

function countText(differences: readonly Difference[]): string {
  const { length } = differenceLines(differences.filter(isOpen), Number.POSITIVE_INFINITY);
  return `${length} ${length === 1 ? "difference" : "differences"}`;
}

const PROGRESS_FILES = 500;

const HINTS = {
  application: "",
  software: "",
  node: " (--all)",
  path: " (--path)",
  manual: " (by hand)",
};

export class StandbySync {
  readonly peer: PeerReader;
  readonly comparison: StandbyComparison;
  readonly #moduleId: string;
  readonly #node: SyncNode;

  constructor(moduleId: string, peer: PeerReader, node: SyncNode) {
    this.peer = peer;
    this.comparison = new StandbyComparison(moduleId, peer, node);
    this.#moduleId = moduleId;
    this.#node = node;
  }

  /** Applies the changes of login users, without waiting for any file. Returns those differences. */
  async follow(manifest: Manifest): Promise<Difference[]> {
    const { records } = this.#node;
    const compare = async (): Promise<Difference[]> =>
      compareAccounts(
        manifest,
        (await LocalAccounts.read()).all,
        records.read(this.#moduleId).logins ?? {},
      );
    const replaced = this.#newReplaced();
    // A deleted user frees the id that it has under its new name.
    const deleted = unattended(await compare()).filter(({ reason }) => reason === "obsolete");
    this.#requireStandby();
    await installLogins(deleted, replaced);
    const changed = unattended(await compare());
    this.#requireStandby();
    try {
      await this.#installAccounts(changed);
    } finally {
      await installLogins(changed, replaced);
    }
    const open = (await compare()).flatMap((one) =>
      "account" in one && one.scope !== "node" ? one.account.name : [],
    );
    await records.agreeOnLogins(this.#moduleId, manifest.accounts, open);
    this.peer.acknowledge(manifest, open);
    await this.#createHomes(changed);
    return [...deleted, ...changed];
  }

  async describe(manifest: Manifest, { paths = [] }: SyncSelection): Promise<RunResult> {
    const open = (await this.comparison.compare(manifest, true))
      .filter(isOpen)
      .filter((one) => paths.length === 0 || paths.some((path) => isInside(one.path, path)));
    const textOf = ({ text, scope, needsPath }: Difference): string =>
      text + HINTS[needsPath ? "path" : scope];
    return {
      state: "done",
      text: `${countText(open)} from ${this.peer.peering.peerId}`,
      details: differenceLines(open, RUN_DETAILS_MAX, textOf),
    };
  }

  async download(manifest: Manifest): Promise<RunResult> {
    const lacking = packagesOf(await this.#select(manifest, {}));
    const names = (await downloadPackages(lacking, this.#packagePorts(manifest))).map(
      ({ name }) => name,
    );
    return {
      state: "done",
      text: names.length === 0 ? "No package is missing" : `Downloaded ${listText(names)}`,
    };
  }

  /** The application's accounts come before packages, which would otherwise create them with other ids. */
  async apply(
    manifest: Manifest,
    selection: Selection,
    onProgress: OnProgress,
  ): Promise<RunResult> {
    const replaced = this.#newReplaced();
    const first = await this.#select(manifest, selection);
    await this.#node.records.update(this.#moduleId, {
      trees: manifest.trees,
      jobTerms: manifest.jobTerms,
    });
    const errors: string[] = [];
    if (first.length > 0) {
      const [ports, unitsBefore] = [this.#packagePorts(manifest), await listUnitFiles()];
      onProgress("Downloading packages.");
      if (selection.all) await ports.addRepositories();
      const packages = await downloadPackages(packagesOf(first), ports);
      await this.#installAccounts(first.filter(({ scope }) => scope === "application"));
      const placement = this.#node.placementOf(this.#moduleId);
      const release = await holdNewUnits(manifest, unitsBefore, this.#moduleId, placement);
      try {
        onProgress(`Installing ${packages.length} packages.`);
        await installPackages(packages, ports);
        const accounts = await this.#select(manifest, selection);
        await this.#installAccounts(accounts);
        await installLogins(accounts, replaced);
        await this.#createHomes(accounts).catch((error) => errors.push(describeError(error)));
        const files = await this.#select(manifest, selection);
        errors.push(...(await this.#installFiles(files, replaced, onProgress)));
      } finally {
        await release();
        await alignNewUnits(manifest, unitsBefore);
      }
    }
    const left = (await this.comparison.compare(manifest, true)).filter(isOpen);
    const needed = left.filter((one) => one.scope === "application" && isSelected(one, selection));
    const failed = differenceLines(needed, RUN_DETAILS_MAX);
    if (failed.length > 0) throw new Error(`still different: ${listText([...errors, ...failed])}`);
    const texts = new Set(left.map(({ text }) => text));
    const resolved = first.filter(({ text }) => !texts.has(text));
    const notes = [
      first.length === 0 ? "Nothing had to change" : `Resolved ${countText(resolved)}`,
      replaced.isUsed &&
        `The previous files are in the set ${replaced.id.slice(0, 8)}: see mirrorfarm replication aside ls ${this.#moduleId}`,
      left.length > 0 &&
        `Still open: ${countText(left)}; see mirrorfarm module sync ${this.#moduleId} --dry-run`,
      errors.length > 0 && `Errors: ${listText(errors)}`,
    ];
    const details = differenceLines(resolved, RUN_DETAILS_MAX);
    return { state: "done", text: notes.filter(Boolean).join(". "), details };
  }

  async #select(manifest: Manifest, selection: Selection): Promise<Difference[]> {
    return (await this.comparison.compare(manifest, true)).filter((one) =>
      isSelected(one, selection),
    );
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
      fetch: (path) => this.peer.stream({ what: "file", path, isPortable: true }),
    };
  }

  /** A login fails without its home directory. */
  async #createHomes(differences: readonly Difference[]): Promise<void> {
    const homes = differences.flatMap((one) =>
      one.kind === "login" && one.account.isLogin ? (one.account.user?.home ?? "") : [],
    );
    if (homes.length === 0) return;
    const ports = await this.#entryPorts(this.#newReplaced());
    const paths = new Set(
      homes.filter((home) => AbsolutePath.safeParse(home).success).flatMap(prefixesOf),
    );
    for (const entry of await this.peer.entries([...paths].sort()))
      if (entry.type === "directory" && (await lstat(entry.path).catch(() => null)) === null)
        await installEntry(entry, ports);
  }

  /** Returns the errors, because one file must not keep the others back. */
  async #installFiles(
    differences: readonly Difference[],
    replaced: ReplacedFiles,
    onProgress: OnProgress,
  ): Promise<string[]> {
    const { records } = this.#node;
    const ports = await this.#entryPorts(replaced);
    const [installed, errors] = [
      new Set(records.read(this.#moduleId).installed),
      new Set<string>(),
    ];
    const isRemoval = (one: Difference): boolean => one.kind === "entry" && one.entry === undefined;
    const removals = differences.filter(isRemoval).reverse();
    const all = [...removals, ...smallTreesFirst(differences.filter((one) => !isRemoval(one)))];
    for (const [index, one] of all.entries()) {
      this.#requireStandby();
      if (index % PROGRESS_FILES === 0)
        onProgress(`Copying files and images: ${index} of ${all.length}.`);
      const { path } = one;
      try {
        if (one.kind === "image")
          await feed(["podman", "load"], this.peer.stream({ what: "image", name: one.name }));
        if (one.kind !== "entry") continue;
        await (one.entry ? installEntry(one.entry, ports) : removeEntry(path, replaced));
        installed.add(path);
        if (path.startsWith("/etc/tmpfiles.d/") && one.scope === "application")
          await runProgram("systemd-tmpfiles", ["--create", path]);
      } catch (error) {
        errors.add(describeError(error).replace(/\/proc\/self\/fd\/[^']*/u, () => path));
        if (error instanceof PeerUnavailable) break;
      }
    }
    await records.update(this.#moduleId, { installed: [...installed] });
    return [...errors];
  }

  #packagePorts({ repositories, node }: Manifest): PackagePorts {
    return {
      peerId: this.peer.peering.peerId,
      log: join(this.#node.records.folder, "packages.log"),
      addRepositories: async () => {
        const ports = await this.#entryPorts(this.#newReplaced());
        const paths = repositories.map(({ path }) => path);
        const found = (await this.#node.inventory.ask("lookUp", paths, node.scope)).map(
          ({ path }) => path,
        );
        const missing = repositories.filter(({ path }) => !found.includes(path));
        for (const entry of missing) await installEntry(entry, ports);
        return missing.length > 0;
      },
    };
  }
}
