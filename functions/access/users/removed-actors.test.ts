import { expect, test, vi } from "vitest";
import { unwrap } from "#model/testing/unwrap.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { markRemovedActors } from "./removed-actors.ts";
import type { User } from "./user.ts";
import { Users } from "./users.ts";

const grants = { prod: "viewer" } as const;
const passwordCost = { cost: 1024, blockSize: 8, parallelization: 1 };
const openUsers = (): Users =>
  new Users(memoryControlPlane(), { machineSecret: null, passwordCost });

async function addWithKey(users: Users, name: string, keyName: string): Promise<User> {
  const { person } = unwrap(await users.accounts.invite(name, grants));
  const user: User = { ...person, credential: { kind: "session", accountId: person.id, hash: "" } };
  unwrap(await users.keys.make(user, { name: keyName, grants, expiresInMs: 60_000 }));
  return user;
}

test("removing a user deletes their keys, and no others", async () => {
  const users = openUsers();
  await addWithKey(users, "ann", "kept");
  unwrap(await users.accounts.remove((await addWithKey(users, "bob", "old")).id));
  expect(await users.deps.records.keys.list(EVERYWHERE)).toMatchObject([
    { value: { name: "kept" } },
  ]);
});

test("a key that outlived its owner is listed neither for a later user of that name nor for admins", async () => {
  const users = openUsers();
  const { accounts } = users.deps.records;
  const { id } = await addWithKey(users, "bob", "old");
  await accounts.remove(EVERYWHERE, id, (await accounts.read(EVERYWHERE, id))?.version ?? 0);
  const bob = await addWithKey(users, "bob", "new");
  expect(await users.keys.managedBy(bob)).toMatchObject([{ name: "new", ownerId: id }]);
  expect(await users.keys.list(null)).toMatchObject([{ name: "new" }]);
});

test.each([
  [{ actor: "person:bob", atMs: 5_000 }, undefined],
  [{ actor: "person:bob/laptop", atMs: 4_999 }, true],
  [{ actor: "person:bob", atMs: undefined }, undefined],
  [{ actor: "person:eve", atMs: undefined }, true],
  [{ actor: "person:eve@example.com", atMs: 6_000 }, undefined],
  [{ actor: "person:eve@example.com", actorId: "provider:1", atMs: 6_000 }, true],
  [{ actor: "person:machine-key/ci", atMs: 0 }, undefined],
  [{ actor: "person:machine-key", actorId: "machine", atMs: 0 }, undefined],
  [{ actor: "node:node1", atMs: 0 }, undefined],
])("with bob added at 5000, the author of %j is removed: %s", async (record, expected) => {
  const users = openUsers();
  const clock = vi.spyOn(users.deps.clock, "nowMs").mockReturnValue(5_000);
  unwrap(await users.accounts.invite("bob", grants));
  clock.mockRestore();
  const [marked] = await markRemovedActors(users.accounts, [record], (given) => given);
  expect(marked?.isActorRemoved).toBe(expected);
});
