/**
 * Kills agents at arbitrary moments, on real mounts. The application must notice nothing, and both
 * copies must stay equal.
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { shortOrLong } from "#model/testing/length.ts";
import { until } from "#model/testing/until.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import { readProcess, signal } from "../../platform/proc/process-table.ts";
import { canMount, TestNode, unwrap } from "../engine/testing/pair.ts";
import { differencesOf } from "../resync/testing/tree-digest.ts";
import { Tree } from "../tree/tree.ts";
import { keyText } from "./protocol.ts";
import type { StandInOptions } from "./testing/agent-stand-in.ts";

const NEEDS = "(needs root and FUSE)";
const STAND_IN = join(import.meta.dirname, "testing", "agent-stand-in.ts");
const APPLICATION = join(import.meta.dirname, "testing", "application.ts");
const EPOCH = 1;
const STEP_MS_MAX = 20_000;
const KILLS = 12;

class Child {
  readonly child: ChildProcess;
  readonly lines: string[] = [];
  readonly ended: Promise<number | null>;
  #errors = "";

  constructor(script: string, argument: string) {
    const child = spawn(process.execPath, [script, argument], { stdio: "pipe" });
    this.child = child;
    child.stderr.on("data", (text: Buffer) => {
      this.#errors += text.toString();
    });
    createInterface({ input: child.stdout }).on("line", (line) => this.lines.push(line));
    this.ended = new Promise((resolve) => child.once("exit", resolve));
  }

  get text(): string {
    return `${this.lines.join("\n")}\n${this.#errors}`;
  }

  /** Waits for the line that begins with `word`, and returns its JSON value. */
  async printed(word: string): Promise<unknown> {
    const deadline = performance.now() + STEP_MS_MAX;
    for (;;) {
      const line = this.lines.find((item) => item.startsWith(`${word} `));
      if (line !== undefined) return JSON.parse(line.slice(word.length));
      if (performance.now() > deadline || this.child.exitCode !== null) {
        throw new Error(`never printed ${word}: ${this.text}`);
      }
      await sleep(2);
    }
  }

  async kill(): Promise<void> {
    this.child.kill("SIGKILL");
    await this.ended;
  }
}

describe.skipIf(!canMount)(`a data process ${NEEDS}`, { timeout: 120_000 }, () => {
  let folder: string;
  let tree: string;
  /** A read-only view of the directory beneath the mount: an open descriptor would block the start. */
  let beneath: string;
  let peer: TestNode;
  let children: Child[];
  let dataProcessIds: Set<number>;
  let options: StandInOptions;

  beforeEach(async () => {
    [children, dataProcessIds] = [[], new Set()];
    folder = mkdtempSync(join(tmpdir(), "mirrorfarm-data-process-"));
    tree = join(folder, "tree");
    const stateDirectory = join(folder, "state");
    beneath = join(folder, "beneath");
    for (const path of [tree, beneath, stateDirectory]) mkdirSync(path);
    execFileSync("mount", ["--bind", "--make-private", "-o", "ro", tree, beneath]);
    peer = new TestNode("node2", join(folder, "b"));
    await peer.open();
    const session = { sessionId: randomBytes(16), replicationKey: randomBytes(32) };
    peer.engine.addSession({ ...session, peerId: "node1" });
    await unwrap(peer.engine.follow({ epoch: EPOCH }));
    options = {
      open: {
        moduleId: "test",
        nodeId: "node1",
        trees: [{ path: tree, notReplicated: [] }],
        listen: { host: "127.0.0.1", port: 0 },
        stateDirectory,
      },
      role: "primary",
      epoch: EPOCH,
      peerPort: peer.port,
      leaseMs: 400,
      session: keyText({ ...session, peerId: "node2" }),
    };
  });

  afterEach(async () => {
    for (const { child } of children) child.kill("SIGKILL");
    for (const id of dataProcessIds) signal(id, "SIGKILL");
    spawnSync("umount", ["--lazy", tree]);
    execFileSync("umount", ["--lazy", beneath]);
    await peer.close();
    rmSync(folder, { recursive: true, force: true });
  });

  function differences(): string[] {
    const treeOf = (fd: number) => new Tree(0, { rootFd: fd, exclusions: [] });
    const rootFd = openSync(beneath, "r");
    const found = [...differencesOf(treeOf(rootFd), treeOf(peer.rootFd()))];
    closeSync(rootFd);
    return found.map((item) => `${item.kind} ${Buffer.from(item.path)}`);
  }

  function start(script: string, argument: string): Child {
    const child = new Child(script, argument);
    children.push(child);
    return child;
  }

  async function agent(changed: Partial<StandInOptions> = {}): Promise<Child> {
    return start(STAND_IN, JSON.stringify({ ...options, ...changed }));
  }

  /** The agent's data process, and whether the agent had to start it. */
  async function opened(item: Child): Promise<{ readonly id: number; readonly isNew: boolean }> {
    const printed = await item.printed("opened");
    const { isNew, processIds }: { isNew: boolean; processIds: number[] } = JSON.parse(
      JSON.stringify(printed),
    );
    const [id = -1] = processIds;
    dataProcessIds.add(id);
    return { id, isNew };
  }

  async function firstAgent(): Promise<{ first: Child; id: number }> {
    const first = await agent();
    const { id } = await opened(first);
    await first.printed("ready");
    return { first, id };
  }

  const application = (): Child => start(APPLICATION, tree);

  async function finished(app: Child): Promise<void> {
    app.child.stdin?.end();
    expect(await app.ended, app.text).toBe(0);
  }

  test("serves the application without errors while its agent is killed repeatedly", async () => {
    let current = await agent();
    const { id } = await opened(current);
    await current.printed("ready");
    const app = application();
    for (let kill = 0; kill < shortOrLong(1, 10) * KILLS; kill += 1) {
      // The kill may fall before, during or after the adoption of the data process.
      await sleep(Math.random() * 300);
      await current.kill();
      current = await agent();
      if (kill % 3 === 0) expect(await opened(current)).toEqual({ id, isNew: false });
    }
    await current.printed("ready");
    await finished(app);
    expect(Number(app.lines.at(-1))).toBeGreaterThan(KILLS);
    expect(peer.events.filter((event) => event.kind === "detached")).toEqual([]);
    await expectEqual();
  });

  test("the next agent waits for a data process that gets no CPU for seconds", async () => {
    const { first, id } = await firstAgent();
    const app = application();
    await logGrows();
    await first.kill();
    signal(id, "SIGSTOP");
    const next = await agent();
    // The listener and the waiting connection.
    const sockets = () => readFileSync("/proc/net/unix", "utf8").split(folder).length - 1;
    await expect.poll(sockets, { timeout: STEP_MS_MAX }).toBe(2);
    await sleep(2_000);
    signal(id, "SIGCONT");
    expect(await opened(next)).toEqual({ id, isNew: false });
    await finished(app);
  });

  test("holds replies after the lease expires without an agent, until the next agent adopts it", async () => {
    const { first, id } = await firstAgent();
    const app = application();
    await logGrows();
    await first.kill();
    // The last renewal preceded the kill, so the lease has expired after this.
    await sleep(options.leaseMs);
    const size = logSize();
    await sleep(200);
    expect(logSize()).toBe(size);
    expect(app.child.exitCode).toBe(null);
    const next = await agent();
    expect(await opened(next)).toEqual({ id, isNew: false });
    await logGrows();
    await finished(app);
    await expectEqual();
  });

  test.each<[string, (standIn: StandInOptions) => StandInOptions]>([
    [
      "another bandwidth",
      (standIn) => ({ ...standIn, open: { ...standIn.open, resyncBytesPerSecond: 1_000_000 } }),
    ],
    ["another node", (standIn) => ({ ...standIn, open: { ...standIn.open, nodeId: "node3" } })],
  ])("that was opened with %s is replaced", async (_what, change) => {
    const { first, id } = await firstAgent();
    await first.kill();
    const next = await agent(change(options));
    expect(await opened(next)).toMatchObject({ isNew: true });
    expect(["Z", undefined]).toContain(readProcess(id)?.state);
  });

  test("is adopted by a new agent even while the old one is connected", async () => {
    const { first, id } = await firstAgent();
    const next = await agent();
    expect(await opened(next)).toEqual({ id, isNew: false });
    expect(await first.printed("localFault")).toMatchObject({ errno: ERRNO.ENODEV });
    const app = application();
    await logGrows();
    await finished(app);
  });

  test("after SIGTERM, serves its current agent and exits with it", async () => {
    const { first, id } = await firstAgent();
    const app = application();
    await logGrows();
    signal(id, "SIGTERM");
    await logGrows();
    expect(app.child.exitCode).toBe(null);
    await first.kill();
    await until(() => ["Z", undefined].includes(readProcess(id)?.state));
    expect(await app.ended).not.toBe(0);
  });

  /** Polls, because modification times are replicated with a short delay. */
  async function expectEqual(): Promise<void> {
    await until(() => differences().length === 0).catch(() => undefined);
    expect(differences()).toEqual([]);
  }

  const logSize = (): number => statSync(join(beneath, "log")).size;

  async function logGrows(): Promise<void> {
    await until(() => existsSync(join(beneath, "log")));
    const size = logSize();
    await until(() => logSize() > size);
  }
});
