/** Gathers the state of this node and of its peer for `compareNodes`. */
import { compareNodes } from "#model/units/standby/compare-nodes.ts";
import type { Difference } from "#model/units/standby/difference.ts";
import { InventoryCopy, PACKAGES } from "#model/units/standby/inventory.ts";
import type { Entry, Manifest } from "#model/units/standby/manifest.ts";
import { packageDatabase } from "../../system/package-database.ts";
import { IMAGES, stampOfPaths } from "../../system/stamps.ts";
import { imageIds } from "../inspection/container-images.ts";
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
    const { scope } = manifest.node;
    const [own, theirs] = await Promise.all([
      inventory.ask("changes", this.#own.cursor, scope, isFresh),
      this.#peer.inventory(this.#theirs.cursor, isFresh),
    ]);
    this.#own.apply(own);
    this.#theirs.apply(theirs);
    const [{ lackingJobs }, { foreign }] = [this, own];
    const stamp = [
      own.cursor,
      theirs.cursor,
      accountStamp(),
      stampOfPaths([IMAGES]),
      lackingJobs,
      foreign,
      theirs.foreign,
    ].join();
    if (!isFresh && stamp === this.#last?.stamp && manifest === this.#last.manifest)
      return this.#last.differences;
    const { wanted, found } = await this.#readEntries(manifest);
    const record = records.read(this.#moduleId);
    const followed = new Set(record.installed?.filter((path) => found.has(path)));
    for (const [path, { content, type }] of this.#last?.wanted ?? []) {
      const now = wanted.get(path);
      const isChanged = now?.content !== content || now.type !== type;
      if (isChanged && type !== "other" && found.get(path)?.content === content) followed.add(path);
    }
    const differences = compareNodes(
      { manifest, entries: wanted, lackingJobs, foreign: theirs.foreign },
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
  async #readEntries(manifest: Manifest): Promise<Record<"wanted" | "found", Entries>> {
    const { inventory } = this.#node;
    const wanted: Entries = new Map(this.#theirs.entries);
    for (const entry of manifest.entries) wanted.getOrInsert(entry.path, entry);
    const found: Entries = new Map(this.#own.entries);
    const unlisted = [...found.values()].filter(
      ({ path, packaged }) => packaged && !wanted.has(path),
    );
    for (const entry of await this.#peer.entries(unlisted.map(({ path }) => path)))
      wanted.set(entry.path, entry);
    const paths = [...wanted.keys()].filter((path) => !found.has(path));
    for (const entry of await inventory.ask("lookUp", paths, manifest.node.scope))
      found.set(entry.path, entry);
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
