import { expect, test } from "vitest";
import { networkPlans } from "../../testing/network-plans.ts";
import { leaseFrame, leaseRules } from "./kernel-lease.ts";
import { isWithin } from "./network-plan.ts";
import { linesText } from "./rule-text.ts";

const [direct, routed, cloud, balanced] = networkPlans();

test.each([
  ["direct", direct, ["10.8.0.2"]],
  ["routed", routed, ["10.8.0.2", "169.254.169.254"]],
  ["cloud", cloud, ["10.1.0.1", "10.8.0.2", "169.254.169.254", "198.51.100.1"]],
  ["balanced", balanced, ["10.1.0.1", "10.1.0.20", "10.8.0.2", "169.254.169.254", "198.51.100.1"]],
])("a %s machine connects from the node's address only where it must", (_, plan, expected) => {
  const peers = ["10.1.0.1", "10.1.0.20", "10.8.0.2", "169.254.169.254", "198.51.100.1"];
  const ruleFor = (peer: string) => plan?.sources.find(({ to }) => isWithin(peer, to));
  expect(peers.filter((peer) => ruleFor(peer)?.isNodeAddress)).toEqual(expected);
});

/** 0 if the frame ends the lease. */
function timeoutMsOf(remainingMs: number): number {
  const step = leaseFrame("02:00:00:00:00:01", remainingMs)[14];
  const rule = new RegExp(`^@ll,112,8 ${step} .* timeout (\\d+)s(\\d+)ms`, "mu");
  const [, seconds = 0, ms = 0] = rule.exec(linesText(leaseRules)) ?? [];
  return Number(seconds) * 1000 + Number(ms);
}

test("the kernel's lease never outlasts the module's, and keeps most of it", () => {
  for (let remainingMs = 50; remainingMs < 20_000; remainingMs += 37) {
    expect(timeoutMsOf(remainingMs)).toBeLessThanOrEqual(remainingMs);
    expect(timeoutMsOf(remainingMs)).toBeGreaterThan(0.85 * remainingMs);
  }
  expect([-1e9, 0, 49].map(timeoutMsOf)).toEqual([0, 0, 0]);
  expect(timeoutMsOf(Number.MAX_SAFE_INTEGER)).toBeGreaterThan(86_400_000);
});
