/** A site with default settings loses its link to the control plane, and then a node. */
// @module-tag extra
import { describe, expect, test } from "vitest";
import { LAB_VIP } from "../../lab/lab.ts";
import { Ledger } from "../../site/ledger.ts";
import { eventually, useSite } from "../../site/use-site.ts";

describe("the tie-breaker", { timeout: 400_000 }, () => {
  const site = useSite();
  const ledger = new Ledger(site, "shop", LAB_VIP);

  async function loseLink() {
    for (const node of ["node1", "node2"]) await site.lab.network.cut(node, "control");
    const status = () => site.on("node1", "mirrorfarm --local status --json || true");
    await expect.poll(status, { timeout: 150_000, interval: 3000 }).toContain("holding its vote");
  }

  test("the primary keeps serving when the secondary loses power", async () => {
    await ledger.start("node1", "node2");
    await loseLink();
    await site.powerOff("node2");
    await eventually(() => ledger.acks.length).toBeGreaterThan(ledger.acks.length + 200);
    await site.boot("node2");
    await site.lab.network.heal();
    await ledger.expectServing("node1", "PRIM");
    expect(await ledger.starts("node1")).toEqual(["node1"]);
  });

  test("the secondary needs a force when the primary loses power", async () => {
    await loseLink();
    await site.powerOff("node1");
    await site.lab.network.heal();
    const view = await site.waitForView("shop", ({ why }) => why.includes("force-primary"));
    expect(view.health).toBe("Unknown");
    const remedy = "module force-primary shop --to node2";
    expect((await site.tryCli("doctor")).stdout).toContain(remedy);
    await site.cli(`${remedy} --yes --confirm shop`);
    await ledger.expectServing("node2", "ALONE");
    await site.boot("node1");
    await ledger.expectServing("node1", "PRIM");
  });
});
