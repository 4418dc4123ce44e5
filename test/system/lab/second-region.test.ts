/** Runs the Lambda bundles of two Regions over one table. Each test impairs a Region and then powers off a node. */
// @module-tag extra
import { expect, test } from "vitest";
import { extraUnless } from "#model/testing/length.ts";
import { addAlertChannel, receivedAlerts } from "../../lab/alert-receiver.ts";
import { BareSite } from "../../lab/bare-site.ts";
import { FUNCTIONS_SETTINGS, startAgent, startNodes } from "../../lab/cluster.ts";
import { LAB_VIP } from "../../lab/lab.ts";
import { Ledger } from "../../site/ledger.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const PORTS = { first: 7443, second: 7444 };
const WORKERS = "vote,mover,sweep";
/** The nftables verdict for the Region's port, and its stopped functions. `api` stays up, so that the test can read the table. */
const FAULTS = {
  healthy: { verdict: "accept", stopped: "" },
  "black-holed": { verdict: "drop", stopped: WORKERS },
  refusing: { verdict: "reject with tcp reset", stopped: WORKERS },
  "without its mover": { verdict: "accept", stopped: "mover" },
};
type Case = readonly [keyof typeof PORTS, keyof typeof FAULTS, "primary" | "secondary"];
const CASES: readonly Case[] = [
  ["first", "black-holed", "primary"],
  ["first", "black-holed", "secondary"],
  ["first", "refusing", "primary"],
  ["first", "refusing", "secondary"],
  ["first", "without its mover", "primary"],
  ["second", "black-holed", "primary"],
  ["first", "healthy", "primary"],
  ["first", "healthy", "secondary"],
];

const site = useSite(
  new BareSite((lab) => startNodes(lab, { module: "shop", controlPlane: "twoRegions" })),
  async () => {
    await site.up();
    await ledger.start("node1", "node2", { service: "" }, process.execPath);
    await addAlertChannel(site);
  },
);
const ledger: Ledger = new Ledger(site, "shop", LAB_VIP);
let primary = "node1";
let lost: string | null = null;

async function impair(region: Case[0], fault: Case[1]): Promise<void> {
  const { verdict, stopped } = FAULTS[fault];
  await site.on(
    "control",
    `nft 'add table inet outage; flush table inet outage
      add chain inet outage input { type filter hook input priority 0; }
      add rule inet outage input tcp dport ${PORTS[region]} ${verdict}' &&
    curl -fsS 'http://${FUNCTIONS_SETTINGS.operators}/lab/stopped?${region}=${stopped}'`,
  );
}

for (const [at, [region, fault, role]] of CASES.entries())
  test(
    `with the ${region} Region ${fault}, the service survives the loss of the ${role}`,
    extraUnless(at === 0),
    async () => {
      if (lost !== null) {
        // The node boots and rejoins during the previous case's outage.
        await site.boot(lost);
        startAgent(site.lab, lost);
        await ledger.expectServing(primary, "PRIM");
        await impair("first", "healthy");
        await site.module("shop").command({ kind: "start" });
        await eventually(async () =>
          JSON.stringify(await site.waitForView("shop", () => true)),
        ).not.toContain("regionUnreachable");
      }
      const secondary = primary === "node1" ? "node2" : "node1";
      const starts = await ledger.starts(primary);
      const alerted = receivedAlerts(site.lab).length;
      [lost, primary] = role === "primary" ? [primary, secondary] : [secondary, primary];

      await impair(region, fault);
      const failedAtMs = Date.now();
      await site.powerOff(lost);
      await ledger.expectServing(primary, "ALONE");
      console.log(
        `${region} Region ${fault}, ${role} lost: no write for ${ledger.longestSilenceMs(failedAtMs)} ms`,
      );

      expect(await ledger.starts(primary)).toEqual(
        role === "primary" ? [...starts, primary] : starts,
      );
      await site.waitForView(
        "shop",
        ({ address }) => address.state === "confirmed" && address.wantedNode === primary,
      );
      if (role === "primary") {
        await eventually(() => receivedAlerts(site.lab).slice(alerted)).toContain(
          `shop failed over from ${lost} to ${primary}`,
        );
      }
      expect(site.journal(primary)).not.toContain("quorum now requires the peer");
    },
  );
