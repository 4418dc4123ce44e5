import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { ADDRESS_SECONDS, failoverTimeFindings } from "./failover-time.ts";

function estimate(
  driver: string,
  primary: Partial<ModuleReport>,
  secondary: Partial<ModuleReport>,
  lastFailover: Partial<ModuleView["lastFailover"]> = null,
) {
  const nodes = [
    { nodeId: "node1", silent: false, report: { state: "PRIM", ...primary } },
    { nodeId: "node2", silent: false, report: { state: "SECOND", ...secondary } },
  ];
  return failoverTimeFindings({ witness: null, nodes, lastFailover } as ModuleView, driver)[0]
    ?.text;
}

test("the estimate adds the takeover, the recovery and the address driver's delay", () => {
  expect(estimate("aws-route", { recoveryMs: 10_000 }, { takeoverMs: 2200 })).toBe(
    "about 18 s (2.2 s until the takeover, an estimated 10 s of crash recovery, up to 5 s for aws-route)",
  );
});

test("the primary's estimate of the recovery counts, and not the secondary's", () => {
  expect(estimate("arp", { recoveryMs: 43_000 }, { takeoverMs: 2200, recoveryMs: 1000 })).toContain(
    "about 46 s",
  );
});

test("parts without an estimate are named, and a measured failover is shown", () => {
  expect(
    estimate("none", {}, { takeoverMs: 2200 }, { kind: "failover", serviceDownMs: 7440 }),
  ).toBe(
    "about 3 s (2.2 s until the takeover), plus the application's start and crash recovery, and the delay of any load balancer; the last failover took 7.4 s",
  );
});

test("a secondary of an earlier release gives no estimate", () => {
  expect(estimate("arp", { takeoverMs: 2200, recoveryMs: 1000 }, {})).toBeUndefined();
});

test("the delays are those of the address drivers' reference", () => {
  const page = new URL("../../../docs/reference/address-drivers.md", import.meta.url);
  const rows = readFileSync(page, "utf8").matchAll(/^\| `([a-z0-9-]+)` \| (?:\d+–)?(\d+) s/gm);
  expect(Object.fromEntries([...rows].map(([, name, limit]) => [name, Number(limit)]))).toEqual(
    ADDRESS_SECONDS,
  );
});
