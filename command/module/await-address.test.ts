import { expect, test, vi } from "vitest";
import * as pauses from "../shared/pause.ts";
import { awaitAddress } from "./await-address.ts";

/** The address has each of `states` for one poll, and then keeps the last. */
async function switchOver(driver: string, ...states: [string, number][]) {
  let polls = 0;
  vi.spyOn(pauses, "pause").mockResolvedValue();
  const module = async () => {
    const [state, epoch] = states[Math.min(polls++, states.length - 1)] ?? [];
    return { address: { state, epoch, text: "denied" } };
  };
  const session = { terminal: { nowMs: () => polls * 500, err: vi.fn() }, api: () => ({ module }) };
  await awaitAddress(session as never, "shop", { driver, state: "confirmed", epoch: 1 });
  return polls;
}

test("a switchover waits for the new epoch's address, also through one failed call", async () => {
  expect(await switchOver("aws-route", ["confirmed", 1], ["failed", 2], ["confirmed", 2])).toBe(3);
  expect(await switchOver("arp", ["confirmed", 1])).toBe(0);
});

test("a switchover whose address cannot follow fails, with the cause", async () => {
  await expect(switchOver("aws-route", ["failed", 2])).rejects.toThrow("not followed: denied");
});
