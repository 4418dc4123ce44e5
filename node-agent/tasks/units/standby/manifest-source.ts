/** Answers a peer's requests about this node, while the application runs here. */

import { spawn } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import { constants } from "node:fs";
import { join } from "node:path";
import type { ManifestScope } from "#model/contract/protect/standby.ts";
import { isInside } from "#model/module/directory.ts";
import { parentOf, prefixesOf, under } from "#model/protect/classify-path.ts";
import { WORK_MS_MAX } from "#model/shared/time-limits.ts";
import { absolutePathsIn } from "#model/units/plan/named-paths.ts";
import { LOCAL_UNITS } from "#model/units/standby/inventory.ts";
import {
  Discovery,
  type Entry,
  type Manifest,
  neededPaths,
} from "#model/units/standby/manifest.ts";
import { runProgram } from "../../../platform/exec-file.ts";
import { openSafely } from "../../../platform/safe-path.ts";
import { packageStamp } from "../../system/package-database.ts";
import { hourStamp, stampOfPaths } from "../../system/stamps.ts";
import { filesIn, readText } from "../inspection/crontabs.ts";
import { crontabStamp } from "./crontab-files.ts";
import { HOSTS, portableHosts, READ_FLAGS } from "./entry-reader.ts";
import { accountStamp, LocalAccounts } from "./local-accounts.ts";
import type { Content } from "./peer-requests.ts";
import type { SyncNode } from "./standby-sync.ts";

const DISCOVERY = join(import.meta.dirname, "../../standby/discovery-main.ts");
const DISCOVERY_LIMITS = { cwd: "/", timeout: WORK_MS_MAX, maxBuffer: 32 * 2 ** 20 };
const REPOSITORIES = [
  ...under("/etc/apt", "sources.list.d preferences.d auth.conf.d trusted.gpg.d keyrings"),
  ...["/usr/share/keyrings", "/etc/yum.repos.d", "/etc/pki/rpm-gpg", "/etc/dnf/modules.d"],
];

type Current = { readonly stamp: string; readonly manifest: Manifest; readonly text: string };

const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

export class ManifestSource {
  readonly scope: ManifestScope;
  readonly #moduleId: string;
  readonly #node: SyncNode;
  readonly #discover: typeof runDiscovery;
  #discovered: { readonly stamp: string; readonly discovery: Discovery } | null = null;
  #current: Current | null = null;
  #refreshing: Promise<unknown> = Promise.resolve();

  constructor(moduleId: string, scope: ManifestScope, node: SyncNode, discover = runDiscovery) {
    this.#discover = discover;
    this.scope = scope;
    this.#moduleId = moduleId;
    this.#node = node;
  }

  /** What the inventory leaves out cannot be read. */
  async *read(content: Exclude<Content, { what: "jobs" }>): AsyncGenerator<Buffer> {
    const { inventory, records } = this.#node;
    if (content.what === "manifest") {
      const refreshed = this.#refreshing.then(() => this.#refresh(content.isFresh));
      this.#refreshing = refreshed.catch(() => undefined);
      const { manifest, text } = await refreshed;
      if (hash("sha256", text) !== content.known) yield Buffer.from(text);
      else if (content.unfollowed)
        await records.agreeOnLogins(this.#moduleId, manifest.accounts, content.unfollowed);
    } else if (content.what === "inventory")
      yield json(await inventory.ask("changes", content.cursor, this.scope, content.isFresh));
    else if (content.what === "entries") yield json(await this.#lookUp(content.paths));
    else if (content.what === "file" && (await this.#lookUp([content.path]))[0]?.type === "file") {
      await using file = await openSafely(content.path, READ_FLAGS & ~constants.O_NOFOLLOW);
      if (!(await file.stat()).isFile()) throw new Error(`${content.path} is not a regular file`);
      if (content.path === HOSTS) yield portableHosts(await file.readFile());
      else yield* file.createReadStream({ autoClose: false });
    } else if (
      content.what === "image" &&
      this.#current?.manifest.images.some(({ name }) => name === content.name)
    )
      yield* saveImage(content.name);
    else throw new Error("the application has changed meanwhile: repeat the command");
  }

  #lookUp(paths: readonly string[]): Promise<Entry[]> {
    return this.#node.inventory.ask("lookUp", paths, this.scope);
  }

  /** The entries of the paths, after those of the parents of `paths` and `outer`. */
  async #withParents(paths: readonly string[], outer: readonly string[] = []): Promise<Entry[]> {
    const all = [...paths.flatMap(prefixesOf), ...outer.map(parentOf).flatMap(prefixesOf)];
    return (await this.#lookUp([...new Set(all)].sort()))
      .filter(({ path, type }) => type === "directory" || paths.includes(path))
      .map((one): Entry => (paths.includes(one.path) ? one : { ...one, type: "parent" }))
      .sort((a, b) => (a.path < b.path ? -1 : 1));
  }

  async #refresh(isFresh: boolean): Promise<Current> {
    const { units, replicated } = this.scope;
    const { records } = this.#node;
    // A unit's link in /run changes with each start.
    const watched = units.flatMap((unit) => [
      ...under(LOCAL_UNITS, `${unit} ${unit}.d`),
      `/run/systemd/units/invocation:${unit}`,
    ]);
    const started = [
      stampOfPaths(watched),
      await packageStamp(),
      crontabStamp(),
      hourStamp(),
    ].join();
    const { obsolete = [], installed = [] } = records.read(this.#moduleId);
    const received = installed.filter((path) => isInside(path, LOCAL_UNITS));
    const stamp = [started, accountStamp(), obsolete, received].join();
    if (!isFresh && stamp === this.#current?.stamp) return this.#current;
    if (isFresh || started !== this.#discovered?.stamp)
      this.#discovered = { stamp: started, discovery: await this.#discover(this.scope) };
    const { needs, images, programs, jobTerms, enabledUnits, ...found } =
      this.#discovered.discovery;
    const paths = neededPaths(needs.paths, this.scope);
    const pathsOf = (kind: string): string[] =>
      paths.flatMap((one) => (one.kind === kind ? one.path : []));
    const sources = (await Promise.all(REPOSITORIES.map(filesIn))).flat();
    // A source may name a key anywhere.
    for (const path of sources.filter((one) => /\.(?:list|sources|repo)$/u.test(one)))
      sources.push(...absolutePathsIn(await readText(path)));
    const { needed, others } = (await LocalAccounts.read()).divide(found);
    const manifest: Manifest = {
      ...{
        images,
        programs,
        jobTerms,
        enabledUnits,
        packages: needs.packages,
        trees: [...pathsOf("tree"), ...units.map((unit) => `${LOCAL_UNITS}/${unit}.d`)],
      },
      entries: await this.#withParents(pathsOf("directory"), [...pathsOf("tree"), ...replicated]),
      repositories: (await this.#withParents(sources)).filter(
        ({ path, type }) =>
          type !== "empty" && !this.scope.ignored.some((outer) => isInside(path, outer)),
      ),
      accounts: needed,
      node: { scope: this.scope, accounts: others, obsolete, received },
    };
    this.#current = { stamp, manifest, text: JSON.stringify(manifest) };
    await records.update(this.#moduleId, { trees: manifest.trees, jobTerms });
    return this.#current;
  }
}

async function runDiscovery(scope: ManifestScope): Promise<Discovery> {
  const args = [DISCOVERY, JSON.stringify(scope)];
  const { error, stdout, stderr } = await runProgram(process.execPath, args, DISCOVERY_LIMITS);
  if (error === null) return Discovery.parse(JSON.parse(stdout));
  throw new Error(
    `cannot inspect the application: ${stderr.trim() || "the inspection was interrupted"}`,
  );
}

async function* saveImage(name: string): AsyncGenerator<Buffer> {
  const child = spawn("podman", ["save", "--", name], {
    cwd: "/",
    stdio: ["ignore", "pipe", "ignore"],
  });
  const closed = once(child, "close").catch(() => [-1]);
  try {
    yield* child.stdout;
    if ((await closed)[0] !== 0) throw new Error(`podman save ${name} failed`);
  } finally {
    child.kill();
  }
}
