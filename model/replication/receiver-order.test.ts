import { describe, expect, test } from "vitest";
import { ReceiverOrder } from "./receiver-order.ts";

function live(epoch = 3): ReceiverOrder {
  const order = new ReceiverOrder();
  order.follow(epoch);
  order.beginResync(epoch, "one");
  order.openStream(epoch, "one");
  return order;
}

describe("ReceiverOrder", () => {
  test("refuses everything before it follows a primary", () => {
    const order = new ReceiverOrder();
    expect(order.checkEpoch(1).ok).toBe(false);
    expect(order.beginResync(1, "one").ok).toBe(false);
  });

  test("refuses older and newer epochs, and reports its own", () => {
    const order = live(3);
    const refused = { ok: false, error: { kind: "refused", known: 3 } };
    expect(order.checkOperation(2, 1)).toMatchObject(refused);
    expect(order.checkOperation(4, 1)).toMatchObject(refused);
  });

  test("after a vote for a newer epoch, refuses the epoch that it followed", () => {
    const order = live(3);
    order.refuseBelow(4);
    expect(order.checkOperation(3, 1)).toMatchObject({ ok: false, error: { known: 4 } });
    expect(order.resumeStream(3, "one").ok).toBe(false);
    expect(order.follow(3).ok).toBe(false);
    expect(order.follow(4).ok).toBe(true);
  });

  test("a stream opens only for the attachment that was resynced, and once", () => {
    const order = new ReceiverOrder();
    order.follow(3);
    expect(order.openStream(3, "one").ok).toBe(false);
    order.beginResync(3, "one");
    expect(order.openStream(3, "other").ok).toBe(false);
    expect(order.openStream(3, "one").ok).toBe(true);
    expect(order.openStream(3, "one").ok).toBe(false);
  });

  test("resumes a stream at the last applied sequence until it detaches", () => {
    const order = live();
    order.applied(1);
    order.applied(2);
    expect(order.resumeStream(3, "one")).toEqual({ ok: true, value: 2 });
    expect(order.resumeStream(3, "other").ok).toBe(false);
    order.detach();
    expect(order.resumeStream(3, "one").ok).toBe(false);
  });

  test("a new epoch ends the attachment of the old one", () => {
    const order = live(3);
    order.follow(4);
    expect(order.phase).toBe("none");
    expect(order.checkOperation(4, 1).ok).toBe(false);
  });
});
