import { describe, expect, test } from "vitest";
import { fc } from "../testing/random-cases.ts";
import { EMPTY_LEASE_TABLE, entryOf, renewLeases, startGranting } from "./granted-leases.ts";
import {
  NO_LEASES,
  noteAcknowledged,
  noteSent,
  OUTSTANDING_MAX,
  requestLease,
} from "./held-leases.ts";

const REQUESTS = [{ moduleId: "shop", epoch: 7 }];
const granting = startGranting(EMPTY_LEASE_TABLE, "shop", 7, 2_000);

describe("the grantor of a lease", () => {
  test("grants nothing until an epoch is opened", () => {
    const { given, table } = renewLeases(EMPTY_LEASE_TABLE, REQUESTS, 1_000);
    expect(given).toEqual([]);
    expect(entryOf(table, "shop").lastLeaseEndsBootMs).toBeNull();
  });

  test.each([6, 8])("gives nothing to the primary of epoch %i while 7 is open", (epoch) => {
    expect(renewLeases(granting, [{ moduleId: "shop", epoch }], 1_000).given).toEqual([]);
  });

  test("records the longest lease when the duration changes", () => {
    const long = renewLeases(
      startGranting(EMPTY_LEASE_TABLE, "shop", 7, 15_000),
      REQUESTS,
      0,
    ).table;
    const short = renewLeases(startGranting(long, "shop", 7, 900), REQUESTS, 1_000).table;
    expect(entryOf(short, "shop")).toMatchObject({
      longestLeaseMs: 15_000,
      lastLeaseEndsBootMs: 15_000,
    });
  });
});

describe("the holder of a lease", () => {
  const given = [{ moduleId: "shop", epoch: 7, promiseMs: 2_000 }];

  test("ignores late and duplicate acknowledgements", () => {
    let leases = noteSent(noteSent(requestLease(NO_LEASES, "shop", 7), 1, 10_000), 2, 10_200);
    leases = noteAcknowledged(leases, 2, given).leases;
    leases = noteAcknowledged(leases, 1, given).leases;
    expect(leases.held["shop"]?.untilBootMs).toBe(12_000);
    const again = noteAcknowledged(leases, 2, given);
    expect(again.sentAtBootMs).toBeNull();
    expect(again.leases).toBe(leases);
  });

  test("drops the oldest unacknowledged heartbeat at its limit", () => {
    let leases = requestLease(NO_LEASES, "shop", 7);
    for (let n = 1; n <= OUTSTANDING_MAX + 1; n += 1) leases = noteSent(leases, n, n);
    expect(leases.outstanding).toHaveLength(OUTSTANDING_MAX);
    expect(noteAcknowledged(leases, 1, given).sentAtBootMs).toBeNull();
  });
});

test("the lease expires for the holder before the grantor under any network delay", async () => {
  const beat = fc.record({ gapMs: fc.nat(500), sendMs: fc.nat(5_000), replyMs: fc.nat(5_000) });
  await fc.assert(
    fc.property(fc.array(beat, { minLength: 1, maxLength: 40 }), (beats) => {
      let leases = requestLease(NO_LEASES, "shop", 7);
      let table = granting;
      let sentAtMs = 0;
      const arrivals = beats.map(({ gapMs, sendMs, replyMs }, index) => {
        sentAtMs += gapMs;
        leases = noteSent(leases, index, sentAtMs);
        return { index, atMs: sentAtMs + sendMs, replyMs };
      });
      arrivals.sort((a, b) => a.atMs - b.atMs);
      const acks = arrivals.map(({ index, atMs, replyMs }) => {
        const renewed = renewLeases(table, REQUESTS, atMs);
        table = renewed.table;
        return { index, atMs: atMs + replyMs, given: renewed.given };
      });
      acks.sort((a, b) => a.atMs - b.atMs);
      for (const { index, given } of acks) {
        leases = noteAcknowledged(leases, index, given).leases;
        const held = leases.held["shop"]?.untilBootMs ?? 0;
        expect(held).toBeLessThan(entryOf(table, "shop").lastLeaseEndsBootMs ?? 0);
      }
    }),
  );
});
