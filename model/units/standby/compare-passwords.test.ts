import { expect, test } from "vitest";
import { differingUsers, PASSWORDS_MAX, type PasswordDigests } from "./compare-passwords.ts";

test("a changed, added or locked password differs, unless its user is not served", () => {
  const own = Object.entries({ added: "a", admin: "a", changed: "a", same: "a" });
  const peer = Object.entries({ admin: "b", changed: "b", locked: "a", same: "a" });
  const served = ["added", "changed", "keyOnly", "locked", "same"];
  expect(differingUsers(served, own, peer)).toEqual(["added", "changed", "locked"]);
});

test("a user beyond the end of the peer's full list is not reported", () => {
  const own: PasswordDigests = Array.from({ length: PASSWORDS_MAX + 1 }, (_, index) => [
    `user${10_000 + index}`,
    "a",
  ]);
  const served = own.map(([user]) => user);
  expect(differingUsers(served, own, own.slice(0, -1))).toEqual([]);
});
