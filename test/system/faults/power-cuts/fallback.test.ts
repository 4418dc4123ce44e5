/** The primary is lost permanently during a resync, whose target has had power cuts. */
// @module-tag extra

import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { shortOrLong } from "#model/testing/length.ts";
import { DATA, installMirror, pathOnDisk, protectedPrimary } from "../../../lab/bare-mirror.ts";
import { startAgent, startNodes } from "../../../lab/cluster.ts";
import { waitFor } from "../../../lab/command.ts";
import { Lab } from "../../../lab/lab.ts";
import { DATA_DISK } from "../../../lab/virtual-machine.ts";

const MODULE = "shop";
const WAIT_MS_MAX = 120_000;
const CUTS = shortOrLong(1, 5);
const LISTING = `cd ${DATA}; find . -printf '%p %y %m %n %T@\\n' -type f -exec md5sum {} + | sort`;

test("force-primary returns to the state before an unfinished resync", async () => {
  const lab = await Lab.up({ dataDiskMiB: 256 });
  onTestFinished(() => lab.down());
  const cluster = await startNodes(lab, { module: MODULE, timers: "fast" });
  onTestFinished(() => cluster.close());
  const on = (node: string, script: string) =>
    lab.machine(node).mustExec(["sh", "-ec", `cd ${DATA}; ${script}`], { limitMs: WAIT_MS_MAX });
  const target = lab.machine("node2");
  const cutTarget = () => target.kill({ power: true, cache: true });
  const bootTarget = () => target.boot().then(() => startAgent(lab, "node2"));
  const targetView = async () =>
    (await cluster.view()).nodes.find(({ nodeId }) => nodeId === "node2");
  const resyncedBytes = () => readFileSync(`${pathOnDisk(target)}/table`).lastIndexOf("new");
  try {
    await on("node1", "mkdir -p a/b; seq 1000 >a/b/file; seq 9 >log; ln log a/link");
    await installMirror(cluster, {
      service: 'boot="auto"',
      rfs: `<rfs reiallowedbw="256"><replicated dir="${DATA}"/></rfs>`,
      elements: "<user/>",
      scripts: { start_prim: `(${LISTING}) >${lab.folder}/seen-at-start` },
    });
    await cluster.command({ kind: "start", dataFrom: "node1" });
    await waitFor("a pair in sync", () => protectedPrimary(cluster, 0), WAIT_MS_MAX);
    await on("node1", "yes old | dd of=table bs=1M count=16 iflag=fullblock; sync table .");
    await on("node2", `sync -f ${DATA_DISK}`);
    const consistent = await on("node1", LISTING);
    await cutTarget();
    await cluster.waitForStates({ node1: "ALONE" }, WAIT_MS_MAX);
    await on(
      "node1",
      "rm -r a; mv log moved; echo >>moved; yes new | dd of=table bs=1M count=16 iflag=fullblock conv=notrunc",
    );

    for (let cut = 0, reached = 0; cut < CUTS; cut += 1) {
      await bootTarget();
      await waitFor(
        "overwritten blocks",
        () => resyncedBytes() > reached + 2 ** 19,
        WAIT_MS_MAX,
        300,
      );
      reached = resyncedBytes();
      await cutTarget();
    }
    await lab.machine("node1").kill({ power: true });
    const lostMs = Date.now();
    await bootTarget();
    await waitFor(
      "a report and the end of node1's lease",
      async () => {
        const expiresAtMs = (await cluster.view()).witness?.grant?.expiresAtMs ?? 0;
        const node = await targetView();
        return (
          Date.now() > expiresAtMs + 1000 &&
          (node?.receivedAtMs ?? 0) > lostMs &&
          node?.report?.state === "WAIT"
        );
      },
      WAIT_MS_MAX,
    );
    expect((await targetView())?.possibleLoss).toMatchObject({
      kind: "since",
      text: expect.stringContaining("returns to its consistent state"),
    });
    await cluster.command({
      kind: "force-primary",
      node: "node2",
      confirm: MODULE,
      seenEpoch: (await cluster.view()).witness?.epoch ?? 0,
    });
    await cluster.waitForStates({ node2: "ALONE" }, WAIT_MS_MAX);
    await expect
      .poll(() => readFileSync(`${lab.folder}/seen-at-start`, "utf8").trim(), { timeout: 30_000 })
      .toBe(consistent.trim());
    expect(target.log("agent")).toContain("rolled back to the last consistent state");
  } catch (error) {
    console.log(cluster.logs());
    throw error;
  }
});
