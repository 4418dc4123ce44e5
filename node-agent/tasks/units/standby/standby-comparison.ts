/** Gathers the state of this node and of its peer for `compareNodes`. */
import type { ManifestScope } from "#model/contract/protect/standby.ts";
import { compareNodes } from "#model/units/standby/compare-nodes.ts";
import type { Difference } from "#model/units/standby/difference.ts";
import { InventoryCopy, isLeftOut, PACKAGES } from "#model/units/standby/inventory.ts";
import type { Entry, Manifest } from "#model/units/standby/manifest.ts";
import { packageDatabase } from "../../system/package-database.ts";
import { IMAGES, stampOfPaths } from "../../system/stamps.ts";
import { imageIds } from "../inspection/container-images.ts";
import { commandPathsOf } from "../inspection/unit-settings.ts";
import { otherEntry } from "./entry-reader.ts";
import { accountStamp, LocalAccounts } from "./local-accounts.ts";
import type { PeerReader } from "./peer-reader.ts";
import type { SyncNode } from "./standby-sync.ts";

type Entries = Map<string, Entry>;

export class StandbyComparison {
  /** Set by the module's watch. */
  lackingJobs: readonly string[] = [];
  readonly #moduleId: string;
  readonly #peer: PeerReader;
  readonly #node: SyncNode;
  readonly #own = new InventoryCopy();
  readonly #theirs = new InventoryCopy();
  /** By the two versions. */
  readonly #isOlder = new Map<string, boolean>();
  #last: { stamp: string; manifest: Manifest; wanted: Entries; differences: Difference[] } | null =
    null;

  constructor(moduleId: string, peer: PeerReader, node: SyncNode) {
    this.#moduleId = moduleId;
    this.#peer = peer;
    this.#node = node;
  }

  /** Returns the same list, and reads no file, while nothing has changed. Call it once at a time. */
  async compare(manifest: Manifest, isFresh: boolean): Promise<Difference[]> {
    const { inventory, records } = this.#node;
    const scope = manifest.node?.scope;
    const [own, theirs] = await Promise.all([
      inventory.ask("changes", this.#own.cursor, scope, isFresh),
      scope && this.#peer.inventory(this.#theirs.cursor, isFresh),
    ]);
    this.#own.apply(own);
    if (theirs) this.#theirs.apply(theirs);
    const [{ lackingJobs }, { foreign }] = [this, own];
    const stamp = [
      own.cursor,
      theirs?.cursor,
      accountStamp(),
      stampOfPaths([IMAGES]),
      lackingJobs,
      foreign,
      theirs?.foreign,
    ].join();
    if (!isFresh && stamp === this.#last?.stamp && manifest === this.#last.manifest)
      return this.#last.differences;
    const { wanted, found } = await this.#readEntries(manifest, scope);
    const record = records.read(this.#moduleId);
    const followed = new Set(record.installed?.filter((path) => found.has(path)));
    for (const [path, { content, type }] of this.#last?.wanted ?? []) {
      const now = wanted.get(path);
      const isChanged = now?.content !== content || now.type !== type;
      if (isChanged && type !== "other" && found.get(path)?.content === content) followed.add(path);
    }
    // A node of 0.5.0 names no programs, but this node has the same units.
    const units = manifest.enabledUnits.flatMap(({ unit, isOwn }) => (isOwn ? unit : []));
    const programs = manifest.programs ?? (await commandPathsOf(units));
    const differences = compareNodes(
      {
        manifest: { ...manifest, programs },
        entries: wanted,
        lackingJobs,
        foreign: theirs?.foreign ?? [],
      },
      {
        ...{ entries: found, followed, foreign, agreedLogins: record.logins ?? {} },
        hasServed: record.hasServed === true,
        accounts: (await LocalAccounts.read()).all,
        imageIds: await imageIds(manifest.images.map(({ name }) => name)),
        olderPackages: await this.#olderPackages(wanted, found),
      },
    );
    await records.update(this.#moduleId, {
      installed: [...followed],
      obsolete: differences.flatMap(({ kind, reason, path }) =>
        kind === "entry" && reason === "obsolete" ? path : [],
      ),
    });
    this.#last = { stamp, manifest, wanted, differences };
    return differences;
  }

  /** An inventory lacks the pristine files, so each node looks up those that the other one lists. */
  async #readEntries(
    manifest: Manifest,
    scope: ManifestScope | undefined,
  ): Promise<Record<"wanted" | "found", Entries>> {
    const { inventory, records } = this.#node;
    const wanted: Entries = new Map(scope ? this.#theirs.entries : []);
    for (const entry of manifest.entries)
      if (
        !wanted.has(entry.path) &&
        (scope || entry.type !== "file" || !isLeftOut(entry.path, false))
      )
        wanted.set(entry.path, entry);
    // A node of 0.5.0 has no inventory, and lists only the application's packages and files.
    const found: Entries = new Map(this.#own.entries);
    if (scope === undefined) {
      for (const { name, version } of manifest.packages)
        wanted.set(`${PACKAGES}/${name}`, otherEntry(`${PACKAGES}/${name}`, version));
      const installed = records.read(this.#moduleId).installed ?? [];
      const gone = new Set(await this.#peer.gone(installed.filter((path) => !wanted.has(path))));
      for (const path of found.keys()) if (!wanted.has(path) && !gone.has(path)) found.delete(path);
    }
    const unlisted = [...found.values()].filter(
      ({ path, packaged }) => packaged && !wanted.has(path),
    );
    if (scope)
      for (const entry of await this.#peer.entries(unlisted.map(({ path }) => path)))
        wanted.set(entry.path, entry);
    const paths = [...wanted.keys()].filter((path) => !found.has(path));
    for (const entry of await inventory.ask("lookUp", paths, scope)) found.set(entry.path, entry);
    return { wanted, found };
  }

  async #olderPackages(wanted: Entries, found: Entries): Promise<Set<string>> {
    const older = new Set<string>();
    for (const { path, content } of wanted.values()) {
      const own = path.startsWith(`${PACKAGES}/`) ? found.get(path)?.content : undefined;
      if (own === undefined || own === content) continue;
      const key = `${own} ${content}`;
      if (!this.#isOlder.has(key))
        this.#isOlder.set(key, (await packageDatabase()?.isOlder(own, content)) === true);
      if (this.#isOlder.get(key)) older.add(path.slice(PACKAGES.length + 1));
    }
    return older;
  }
}
