/** Keeps the manifest of an application that runs on this node, and reads the content that it lists. */

import { spawn } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import { lstat } from "node:fs/promises";
import { join } from "node:path";
import type { ManifestScope, NeededPath } from "#model/contract/protect/standby.ts";
import { WORK_MS_MAX } from "#model/shared/time-limits.ts";
import { Discovery, type Manifest, neededPaths } from "#model/standby/manifest.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { systemctl } from "../../platform/systemd/tools.ts";
import { readCrontabs } from "../inspection/crontabs.ts";
import { packageStamp } from "../inspection/package-database.ts";
import { type DigestCache, EntryReader, openRegular } from "./entry-reader.ts";
import { LocalAccounts } from "./local-accounts.ts";
import type { Content } from "./peer-requests.ts";

const DISCOVERY = join(import.meta.dirname, "discovery-main.ts");
const DISCOVERY_LIMITS = { cwd: "/", timeout: WORK_MS_MAX, maxBuffer: 32 * 2 ** 20 };
const HOUR_MS = 3_600_000;
/** These change when a unit is edited, started or reloaded. */
const UNIT_CHANGES = "--property=InvocationID,ExecReload,DropInPaths,FragmentPath";
const REPOSITORIES = [
  ...["sources.list.d", "preferences.d", "auth.conf.d", "trusted.gpg.d", "keyrings"].map(
    (name) => `/etc/apt/${name}`,
  ),
  ...["/usr/share/keyrings", "/etc/yum.repos.d", "/etc/pki/rpm-gpg", "/etc/dnf/modules.d"],
].map((path): NeededPath => ({ path, kind: "tree" }));

type Current = {
  readonly manifest: Manifest;
  readonly text: string;
  readonly files: ReadonlySet<string>;
};

export class ManifestSource {
  readonly scope: ManifestScope;
  readonly #cache: DigestCache = new Map();
  readonly #onManifest: (manifest: Manifest) => Promise<void>;
  #discovered: { readonly stamp: string; readonly discovery: Discovery } | null = null;
  #current: Current | null = null;
  #refreshing: Promise<unknown> = Promise.resolve();

  constructor(scope: ManifestScope, onManifest: (manifest: Manifest) => Promise<void>) {
    this.scope = scope;
    this.#onManifest = onManifest;
  }

  /** Only the files and images of the manifest can be read. */
  async *read(content: Exclude<Content, { what: "jobs" }>): AsyncGenerator<Buffer> {
    if (content.what === "manifest") {
      const refreshed = this.#refreshing.then(() => this.#refresh(content.isFresh));
      this.#refreshing = refreshed.catch(() => undefined);
      const { text } = await refreshed;
      if (hash("sha256", text) !== content.known) yield Buffer.from(text);
    } else if (content.what === "gone")
      yield Buffer.from(JSON.stringify(await this.#gone(content.paths)));
    else if (content.what === "file" && this.#current?.files.has(content.path)) {
      await using file = await openRegular(content.path);
      yield* file.createReadStream({ autoClose: false });
    } else if (
      content.what === "image" &&
      this.#current?.manifest.images.some(({ name }) => name === content.name)
    )
      yield* saveImage(content.name);
    else throw new Error("the application has changed meanwhile: repeat the command");
  }

  async #refresh(isFresh: boolean): Promise<Current> {
    const { needs, images, jobTerms, enabledUnits, ...found } = await this.#discover(isFresh);
    const accounts = await LocalAccounts.read();
    const reader = new EntryReader(accounts, this.#cache);
    const paths = neededPaths(needs.paths, this.scope);
    const manifest: Manifest = {
      ...{ images, jobTerms, enabledUnits, packages: needs.packages },
      entries: await reader.readAll(paths, this.scope),
      trees: paths.filter(({ kind }) => kind === "tree").map(({ path }) => path),
      repositories: await reader.readAll(REPOSITORIES, {
        replicated: [],
        ignored: this.scope.ignored,
      }),
      accounts: accounts.neededBy(found),
    };
    const text = JSON.stringify(manifest);
    if (text === this.#current?.text) return this.#current;
    const files = [...manifest.entries, ...manifest.repositories].filter(
      ({ type }) => type === "file",
    );
    this.#current = { manifest, text, files: new Set(files.map(({ path }) => path)) };
    await this.#onManifest(manifest);
    return this.#current;
  }

  async #discover(isFresh: boolean): Promise<Discovery> {
    const { stdout: units } = await systemctl.run([
      "show",
      UNIT_CHANGES,
      "--",
      ...this.scope.units,
    ]);
    const hour = Math.floor(performance.now() / HOUR_MS);
    const stamp = JSON.stringify([units, await packageStamp(), await readCrontabs(), hour]);
    if (!isFresh && stamp === this.#discovered?.stamp) return this.#discovered.discovery;
    const { error, stdout, stderr } = await runProgram(
      process.execPath,
      [DISCOVERY, JSON.stringify(this.scope)],
      DISCOVERY_LIMITS,
    );
    if (error !== null)
      throw new Error(
        `cannot inspect the application: ${stderr.trim() || "the inspection was interrupted"}`,
      );
    this.#discovered = { stamp, discovery: Discovery.parse(JSON.parse(stdout)) };
    return this.#discovered.discovery;
  }

  async #gone(paths: readonly string[]): Promise<string[]> {
    const reader = new EntryReader(await LocalAccounts.read(), this.#cache);
    const gone: string[] = [];
    for (const path of paths.filter((one) => reader.isReadable(one)))
      await lstat(path).catch(({ code }) => code === "ENOENT" && gone.push(path));
    return gone;
  }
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
