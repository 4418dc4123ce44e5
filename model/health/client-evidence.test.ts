import { expect, test } from "vitest";
import { activityOf, areClientsServed, noEvidence, withSample } from "./client-evidence.ts";

test.each([
  ["a busy client falls silent behind an upstream block", true, true, 0, false],
  ["that client sends one more request", true, true, 1, true],
  ["the pool was idle before the block", false, true, 0, true],
  ["the node's own firewall blocks the probe", true, false, 0, true],
])("a pool's evidence after 40 s, when %s", (_, wasBusy, isBlockedUpstream, requests, isServed) => {
  const connected = ["192.0.2.7"];
  const pool = { newClients: 0, unanswered: [], listener: "accepting", connected } as const;
  let evidence = noEvidence(0);
  for (let nowMs = 0; nowMs <= 40_000; nowMs += 1_000) {
    const busy = wasBusy && nowMs < 3_000 ? connected : [];
    const exchanges = nowMs < 5_000 ? 0 : requests;
    evidence = withSample(evidence, { ...pool, busy, exchanges, isBlockedUpstream }, nowMs);
    if (nowMs < 27_000) expect(areClientsServed(evidence)).toBe(true);
  }
  expect(activityOf(evidence, 40_000)).toEqual({
    hasSeenClient: isServed,
    quietForMs: isServed ? 0 : 40_000,
  });
});
