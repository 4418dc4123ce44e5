import { beforeEach, expect, test, vi } from "vitest";
import { assert } from "#model/shared/assert.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import { descendantsOf, revokeDescendants } from "./descendants.ts";
import { joinLineages, lineageFrom } from "./lineage.ts";
import { MACHINE, type User } from "./user.ts";
import { Users } from "./users.ts";

const ADMIN: User = { ...MACHINE, credential: { kind: "machine" } };
const REQUEST = { name: "key", grants: ADMIN.grants, expiresInMs: 3_600_000 };
const passwordCost = { cost: 1024, blockSize: 8, parallelization: 1 };

let users: Users;
beforeEach(() => {
  users = new Users(memoryControlPlane(), { machineSecret: null, passwordCost });
});

async function createKey(creator: User, name: string): Promise<User & { keyId: string }> {
  const { key, secret } = unwrap(await users.keys.make(creator, { ...REQUEST, name }));
  const user = await users.bySecret(secret);
  assert(user !== null, "a new key works");
  return { ...user, keyId: key.id };
}

const lineageOf = async (user: User): Promise<string[]> =>
  (await lineageFrom(users.deps.records, user)) ?? [];

async function createUser(creator: User, name: string): Promise<User> {
  const { person } = unwrap(
    await users.accounts.invite(name, ADMIN.grants, await lineageOf(creator)),
  );
  return { ...person, credential: { kind: "session", accountId: person.id, hash: "" } };
}

test("descendants are found through a removed user, but not through a later user of that name", async () => {
  const leaked = await createKey(ADMIN, "leaked");
  const eve = await createUser(leaked, "eve");
  await createKey(await createUser(await createKey(eve, "ended"), "fay"), "hidden");
  unwrap(await users.accounts.remove(eve.id));
  await createKey(await createUser(ADMIN, "eve"), "unrelated");
  expect(await descendantsOf(users, ADMIN, leaked.keyId)).toMatchObject({
    keys: [{ name: "hidden" }],
    users: [{ name: "fay" }],
    possibleKeys: [],
  });
});

test("a password reset makes the user's later keys descendants", async () => {
  const [leaked, ann] = [await createKey(ADMIN, "leaked"), await createUser(ADMIN, "ann")];
  await createKey(ann, "earlier");
  await users.accounts.resetPassword(ann.id, await lineageOf(leaked));
  await createKey(ann, "later");
  expect(await revokeDescendants(users, ADMIN, leaked.keyId)).toMatchObject([{ name: "later" }]);
});

test("keys of release 0.4.0 are named as possible descendants, and not revoked", async () => {
  const parent = await createKey(ADMIN, "parent");
  await createKey(parent, "child");
  const { keys } = users.deps.records;
  for (const { id, version, value } of await keys.list(EVERYWHERE))
    await keys.write(EVERYWHERE, id, version, { ...value, lineage: undefined });
  expect(await revokeDescendants(users, ADMIN, parent.keyId)).toEqual([]);
  const { possibleKeys } = await descendantsOf(users, ADMIN, parent.keyId);
  expect(possibleKeys).toMatchObject([{ name: "child" }]);
});

test("a key that is stored after its creator's revocation does not survive", async () => {
  const parent = await createKey(ADMIN, "parent");
  const { keys } = users.deps.records;
  vi.spyOn(keys, "write").mockImplementationOnce(async (...write) => {
    await users.keys.revoke(parent.keyId, null);
    return keys.write(...write);
  });
  expect((await users.keys.make(parent, REQUEST)).ok).toBe(false);
  expect(await users.keys.list(null)).toEqual([]);
});

test("an overlong lineage keeps its origin and its newest creator", () => {
  const lineage = joinLineages(Array.from({ length: 300 }, (_, index) => `${index}`));
  expect([lineage.length, lineage[0], lineage.at(-1)]).toEqual([100, "0", "299"]);
});
