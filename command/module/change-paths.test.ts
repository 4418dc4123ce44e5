/** `module path add` against a real control plane. Fake agents check real files. */
import { truncateSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { FilesQuestion } from "#model/contract/protect/added-paths.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { FILE_BYTES_MAX } from "#model/directories/single-file.ts";
import { replicatedPathsOf } from "#model/module/contents.ts";
import { settingOf } from "#model/module/variables.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { newProblem } from "#model/problems/problem.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { storedConfig } from "../../functions/operations/configuration/configure.ts";
import {
  pendingQueries,
  storeAnswer,
} from "../../functions/operations/diagnostics/query-mailbox.ts";
import { templates } from "../../functions/operations/drafts/drafts.ts";
import { EVERYWHERE } from "../../functions/state/records.ts";
import { SECRET } from "../../functions/testing/serve-agents.ts";
import type { Site } from "../../functions/testing/test-agents.ts";
import { checkPaths, checkSingleFiles } from "../../node-agent/storage/files/suitability.ts";
import { FleetRig, type Outcome } from "../apply/testing/fleet-rig.ts";
import { Api } from "../shared/api.ts";

const DIVERGED = newProblem("diverged", "the copies have diverged", {
  moduleId: "shop",
  nodeId: "node2",
  peerId: "node1",
});

/** A running mirror of the generic template, which replicates the single file `app/conf`. */
class Mirror implements AsyncDisposable {
  readonly rig: FleetRig;
  readonly site: Site;
  readonly conf: string;
  isOldAgent = false;

  private constructor(rig: FleetRig, site: Site) {
    this.rig = rig;
    this.site = site;
    this.conf = rig.save("app/conf", "small");
  }

  static async start(): Promise<Mirror> {
    const rig = await FleetRig.start();
    const mirror = new Mirror(rig, await rig.agents.addSite("acme", "vip=10.0.0.50"));
    const values = `--set services=app --set directories=${mirror.conf}`;
    // Every change would validate the template's large scripts, which no fake agent runs.
    const template = templates.files(unwrap(templates.find("mirror")));
    const files = template.filter(({ path }) => !path.endsWith(".sh"));
    const archive = rig.save("shop.safe", await writeModuleArchive(files));
    const created = await mirror.run(`module install ${archive} ${values}`);
    expect(created.status, created.err).toBe(0);
    expect(await mirror.run("module restart shop")).toMatchObject(OK);
    mirror.site.commands.length = 0;
    return mirror;
  }

  run(line: string): Promise<Outcome> {
    return this.answering(this.rig.cli(`--cluster acme ${line}`));
  }

  async answering<T>(work: Promise<T>): Promise<T> {
    while ((await Promise.race([work, setTimeout(100, null)])) === null) {
      await this.rig.agents.act();
      await this.#answer();
    }
    return await work;
  }

  async #answer(): Promise<void> {
    const { cp } = this.rig.agents;
    for (const nodeId of ["node1", "node2"]) {
      const node = { clusterId: "acme", nodeId };
      for (const { id, question } of await pendingQueries(cp, node)) {
        const asked = FilesQuestion.safeParse(question).data;
        const content =
          asked && gzipSync(JSON.stringify(await checkPaths(asked))).toString("base64");
        const isKnown = content !== undefined && !this.isOldAgent;
        await storeAnswer(
          cp,
          node,
          isKnown ? { id, outcome: "answered", content } : { id, outcome: "unsupported" },
        );
      }
    }
  }

  /** The active version, and the reason why a node would refuse it. */
  async active(): Promise<object> {
    const { cp, validateModule } = this.rig.agents.deps;
    const [module] = (await cp.clusters.read(EVERYWHERE, "acme"))?.value.modules ?? [];
    const config = unwrap(await storedConfig(cp, validateModule, module?.sha256 ?? ""));
    const [paths, mounted] = [replicatedPathsOf(config), settingOf(config, "MOUNTED_FILES")];
    return { paths, mounted, refusal: await checkSingleFiles(config) };
  }

  async diverge(): Promise<void> {
    this.site.overrideReport = () => ({ problems: [DIVERGED] });
    await this.rig.agents.act();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.rig[Symbol.asyncDispose]();
  }
}

const OK = { status: 0 };
const grow = (path: string): void => truncateSync(path, FILE_BYTES_MAX + 1);
const remedyIn = ({ err }: Outcome): string =>
  /mirrorfarm (module path add [^\n)]*)/.exec(err)?.[1] ?? "";

test("a large file is mounted, and a small one is copied", async () => {
  await using mirror = await Mirror.start();
  const [large, small] = [mirror.rig.save("large", ""), mirror.rig.save("small", "")];
  grow(large);
  expect(await mirror.run(`module path add shop ${large} ${small}`)).toMatchObject(OK);
  const paths = [mirror.conf, large, small];
  expect(await mirror.active()).toEqual({ paths, mounted: [large], refusal: null });
});

test("the API stores a pending version with a checked path, unless its caller is behind", async () => {
  await using mirror = await Mirror.start();
  const large = mirror.rig.save("large", "");
  grow(large);
  const url = mirror.rig.environment["MIRRORFARM_URL"] ?? "";
  const api = new Api({ url, secret: SECRET, cluster: "acme" }, new AbortController().signal);
  const add = (path: string, seenVersion: number): Promise<unknown> =>
    mirror.answering(
      api.call(moduleApi.changePaths, {
        m: "shop",
        body: { action: "add", paths: [path], seenVersion },
      }),
    );
  await expect(add("/etc/passwd", 2)).rejects.toThrow("belongs to the node");
  await expect(add("/srv/a,b", 2)).rejects.toThrow("a module cannot list it");
  expect(await add(large, 2)).toMatchObject({ module: { version: 3 } });
  await expect(add("/srv/more", 2)).rejects.toThrow("has changed");
  expect(mirror.site.commands).toEqual([]);
  expect(await mirror.run("module restart shop")).toMatchObject(OK);
  const paths = [mirror.conf, large];
  expect(await mirror.active()).toEqual({ paths, mounted: [large], refusal: null });
});

test("a copied file that has grown is mounted once the command names it", async () => {
  await using mirror = await Mirror.start();
  const other = mirror.rig.save("other", "");
  expect((await mirror.run(`module path add shop ${mirror.conf}`)).out).toContain("already");
  grow(mirror.conf);
  const refused = await mirror.run(`module path add shop ${other}`);
  expect([refused.status, mirror.site.commands]).toEqual([1, []]);
  expect(remedyIn(refused)).toBe("module path add shop other app/conf");
  expect(await mirror.run(`module path add shop ${other} ${mirror.conf}`)).toMatchObject(OK);
  const paths = [mirror.conf, other];
  expect(await mirror.active()).toEqual({ paths, mounted: [mirror.conf], refusal: null });
});

test("a database and a file of the node are refused before the switchover", async () => {
  await using mirror = await Mirror.start();
  const refusals = {
    [mirror.rig.save("app.db", "SQLite format 3\0")]: "move the file with any journal",
    "/etc/passwd": "belongs to the node",
  };
  for (const [path, text] of Object.entries(refusals)) {
    const { err } = await mirror.run(`module path add shop ${path} --data-from node2`);
    expect([err, mirror.site.commands]).toEqual([expect.stringContaining(text), []]);
  }
});

test("a directory with a replicated file is refused with the command for its other files", async () => {
  await using mirror = await Mirror.start();
  const path = mirror.rig.save("app/state", "");
  const problem = { code: "stateNotReplicated", impact: "none", text: "", path } as const;
  mirror.site.overrideReport = () => ({ problems: [problem] });
  await mirror.rig.agents.act();
  const refused = await mirror.run(
    `module path add shop ${mirror.rig.folder}/app --data-from node2`,
  );
  expect([remedyIn(refused), mirror.site.commands]).toEqual(["module path add shop app/state", []]);
});

test("a path is added although the agents are too old to check it", async () => {
  await using mirror = await Mirror.start();
  mirror.isOldAgent = true;
  expect(await mirror.run("module path add shop /srv/more")).toMatchObject(OK);
});

test("diverged copies prevent a new version and a replacement", async () => {
  await using mirror = await Mirror.start();
  await mirror.diverge();
  for (const line of [
    "module path add shop /srv/more --data-from node2",
    "module path ignore shop /srv/more",
    "replication mode shop disk",
    "module rollback shop",
    "node replace node2 --yes --confirm node2",
  ]) {
    const { status, err } = await mirror.run(line);
    expect([status, err], line).toEqual([4, expect.stringContaining(DIVERGED.remedy ?? "")]);
  }
  expect(mirror.site.commands).toEqual([]);
});

test("with diverged copies, a pending version stays pending and can be discarded", async () => {
  await using mirror = await Mirror.start();
  await mirror.run("module path ignore shop /srv/more --no-restart");
  await mirror.diverge();
  expect((await mirror.run("module restart shop")).err).toContain("cannot apply version 3");
  await mirror.run("module stop shop");
  expect(await mirror.run("module start shop")).toMatchObject(OK);
  expect(mirror.site.version).toBe(2);
  expect(await mirror.run("module rollback shop")).toMatchObject(OK);
});
