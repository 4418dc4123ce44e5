import { expect, test } from "vitest";
import { LeaseCell } from "./lease-cell.ts";

const lease = (epoch: number, untilBootMs: number) => ({
  epoch,
  untilBootMs,
});

test("a cell is not live without a served epoch and a lease", () => {
  const cell = new LeaseCell();
  expect(cell.isLive(0)).toBe(false);
  cell.serve(7);
  expect(cell.isLive(0)).toBe(false);
  expect(cell.leaseUntilBootMs()).toBeNull();
});

test("a cell is live until the later lease expires, to the millisecond", () => {
  const cell = new LeaseCell();
  cell.serve(7);
  cell.setPeerLease(lease(7, 10_000.9));
  expect([cell.isLive(9_999.9), cell.isLive(10_000)]).toEqual([true, false]);
  cell.setWitnessLease(lease(7, 12_000));
  expect([cell.isLive(11_999), cell.isLive(12_000)]).toEqual([true, false]);
  cell.setWitnessLease(null);
  expect(cell.isLive(11_000)).toBe(false);
});

test.each([2 ** 31, 2 ** 32, 2 ** 45 + 2 ** 31])(
  "a lease ends on time at an uptime of %d ms",
  (uptimeMs) => {
    const cell = new LeaseCell();
    cell.serve(7);
    cell.setPeerLease(lease(7, uptimeMs + 5));
    expect([cell.isLive(uptimeMs + 4), cell.isLive(uptimeMs + 5)]).toEqual([true, false]);
  },
);

test("only grants for the served epoch count", () => {
  const cell = new LeaseCell();
  cell.serve(8);
  cell.setPeerLease(lease(7, 10_000));
  cell.setWitnessLease(lease(9, 10_000));
  cell.setStandingVote(7);
  expect(cell.isLive(1)).toBe(false);
});

test("a standing vote does not expire", () => {
  const cell = new LeaseCell();
  cell.serve(7);
  cell.setStandingVote(7);
  expect(cell.isLive(1e15)).toBe(true);
  expect(cell.leaseUntilBootMs()).toBe(Number.POSITIVE_INFINITY);
});

test("a fenced cell is not live until it is thawed", () => {
  const cell = new LeaseCell();
  cell.serve(7);
  cell.setStandingVote(7);
  cell.fence();
  expect(cell.isLive(1)).toBe(false);
  cell.thaw();
  expect(cell.isLive(1)).toBe(true);
});
