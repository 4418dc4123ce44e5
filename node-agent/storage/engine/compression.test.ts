import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { promises as fs } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { LAST_RELEASE, LAST_VERSION } from "../../../test/setup/last-release.ts";
import { checkOutRelease, INSTALL_MS_MAX } from "../../../test/setup/release-checkout.ts";
import type { ReplicationEngine } from "../engine-port.ts";
import { canMount, TestNode, TestPair } from "./testing/pair.ts";

const ROOT = join(import.meta.dirname, "../../..");
const hasRelease = spawnSync("git", ["-C", ROOT, "cat-file", "-e", LAST_RELEASE]).status === 0;
const PAGE_BYTES = 8192;
const COMMITS = 50;

describe.skipIf(!canMount)("the live stream (needs root and FUSE)", { timeout: 60_000 }, () => {
  let pair: TestPair;

  beforeEach(() => {
    pair = new TestPair();
  });
  afterEach(() => pair.close());

  /** Rewrites a log page for each commit, and returns the bytes sent per byte written. */
  async function commitToLog(afterEachCommit = (_commit: number): void => {}): Promise<number> {
    let sentBytes = 0;
    pair.relay.onForward = (bytes) => {
      sentBytes += bytes.length;
      return bytes;
    };
    const page = randomBytes(PAGE_BYTES);
    const log = await fs.open(join(pair.a.tree(), "log"), "w");
    for (let commit = 0; commit < COMMITS; commit += 1) {
      randomBytes(100).copy(page, 100 * commit);
      await log.write(page, 0, PAGE_BYTES, 0);
      afterEachCommit(commit);
    }
    await log.close();
    expect(await fs.readFile(join(pair.b.real(), "log"))).toEqual(page);
    return sentBytes / (COMMITS * PAGE_BYTES);
  }

  test("sends a rewritten page in a fraction of its size, also across reconnects", async () => {
    await pair.open();
    await pair.attach();
    const share = await commitToLog((commit) => {
      if (commit % 20 === 10) pair.relay.cut({ refuse: false });
    });
    expect(share).toBeLessThan(0.2);
    expect(pair.a.events.map(({ kind }) => kind)).not.toContain("detached");
  });

  test("is not compressed if the module turns compression off", async () => {
    await pair.open({ options: { compresses: false } });
    await pair.attach();
    expect(await commitToLog()).toBeGreaterThan(1);
  });

  test.skipIf(!hasRelease).each([
    ["primary", LAST_VERSION],
    ["secondary", LAST_VERSION],
  ] as const)(
    "is compressed if the %s's engine is %s (optional: Git history)",
    { ...EXTRA, timeout: INSTALL_MS_MAX },
    async (role, version) => {
      const node = role === "primary" ? "a" : "b";
      await checkOutRelease(version, pair.folder, ["package.json", "model", "node-agent"]);
      const released: { newReplicationEngine(): ReplicationEngine } = process
        .getBuiltinModule("node:module")
        .createRequire(import.meta.url)(
        join(pair.folder, "node-agent/storage/engine/local-engine.ts"),
      );
      pair[node] = new TestNode(
        pair[node].name,
        pair[node].folder,
        released.newReplicationEngine(),
      );
      await pair.open();
      await pair.attach();
      expect(await commitToLog()).toBeLessThan(0.2);
    },
  );
});
