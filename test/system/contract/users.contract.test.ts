/**
 * Tests accounts, sessions, API keys and the audit log on every store, including concurrent
 * requests.
 */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Grants } from "#model/contract/access/grants.ts";
import { AuditLog } from "../../../functions/access/users/audit-log.ts";
import { signInWithPassword } from "../../../functions/access/users/password-sign-in.ts";
import { SESSION_MS } from "../../../functions/access/users/sessions.ts";
import type { User } from "../../../functions/access/users/user.ts";
import { Users } from "../../../functions/access/users/users.ts";
import { systemRandom } from "../../../functions/state/system-ports.ts";
import { ADAPTERS, StoreBench } from "./stores.ts";

const MACHINE_SECRET = "the-secret-of-the-machine-itself";
const PASSWORD = "correct horse battery";
const DAY_MS = 24 * 3_600_000;
const HOUR_MS = 3_600_000;
const logger = { log: () => {} };
const changeOf = (requestId: string) => ({
  actor: "person:ann",
  actorId: "local:ann",
  address: "192.0.2.1",
  clusterId: null,
  requestId,
  command: "a change",
});

let bench: StoreBench;
beforeAll(async () => {
  bench = await StoreBench.start();
});
afterAll(() => bench.stop());

describe.each(ADAPTERS)("users in %s", (adapter) => {
  async function open() {
    const { records, events } = await bench.open(adapter);
    const clock = { atMs: 1_800_000_000_000, nowMs: () => clock.atMs };
    const ports = { records, clock, random: systemRandom, logger };
    const passwordCost = { cost: 16, blockSize: 8, parallelization: 1 };
    const users = new Users(ports, { machineSecret: MACHINE_SECRET, passwordCost });
    /** Simulates another process on the same store, whose account writes wait for `gate`. */
    const otherProcess = (gate: () => Promise<void>) => {
      const write: typeof records.write = async (key, version, text) => {
        if (key.partition.startsWith("accounts/")) await gate();
        return records.write(key, version, text);
      };
      return new Users(
        { ...ports, records: { ...records, write } },
        { machineSecret: MACHINE_SECRET, passwordCost },
      );
    };
    const machine = await users.bySecret(MACHINE_SECRET);
    if (machine === null) throw new Error("the machine secret was rejected");
    const signIn = (name: string, password: string, overrides = {}) =>
      signInWithPassword(users.deps, {
        name,
        password,
        address: "192.0.2.1",
        browser: null,
        ...overrides,
      });
    /** Creates a user and replaces the temporary password. */
    const createUser = async (name: string, grants: Grants) => {
      const invited = await users.accounts.invite(name, grants);
      if (!invited.ok) throw new Error(invited.error.message);
      const change = { current: invited.value.password, next: PASSWORD };
      const changed = await users.accounts.changePassword(`local:${name}`, change);
      expect(changed.ok).toBe(true);
    };
    const session = async (name: string): Promise<User | null> =>
      users.sessions.byCookie((await users.sessions.open(`local:${name}`)) ?? "");
    const audit = new AuditLog(events, records, clock, logger);
    return { users, otherProcess, clock, machine, audit, signIn, createUser, session };
  }

  test("concurrent requests with the setup token create exactly one admin", async () => {
    const { users, otherProcess, signIn } = await open();
    const token = (await users.firstRun.makeToken()) ?? "";
    const names = ["ann", "bob", "cid", "dan", "eve"];
    // Hold account writes until every request has either been refused or reached its write.
    const gate = Promise.withResolvers<void>();
    let arrivedCount = 0;
    const countArrival = () => {
      arrivedCount += 1;
      if (arrivedCount === names.length) gate.resolve();
    };
    const created = await Promise.all(
      names.map(async (name) => {
        const process = otherProcess(() => {
          countArrival();
          return gate.promise;
        });
        const result = await process.firstRun.makeAdmin({ token, name, password: PASSWORD });
        if (!result.ok) countArrival();
        return result;
      }),
    );
    expect(created.filter(({ ok }) => ok)).toHaveLength(1);
    const all = await users.accounts.list();
    expect(all.map(({ grants }) => grants)).toEqual([{ "*": "admin" }]);
    expect(await users.firstRun.makeToken()).toBeNull();
    const again = { token, name: all[0]?.name ?? "", password: PASSWORD };
    expect((await users.firstRun.makeAdmin(again)).ok).toBe(false);
    expect((await signIn(all[0]?.name ?? "", PASSWORD)).ok).toBe(true);
  });

  test("a setup token expires or is superseded, but a weak password does not consume it", async () => {
    const { users, clock } = await open();
    const make = (token: string | null, password = PASSWORD) =>
      users.firstRun.makeAdmin({ token: token ?? "", name: "ann", password });
    const old = await users.firstRun.makeToken();
    const token = await users.firstRun.makeToken();
    expect((await make(old)).ok).toBe(false);
    expect((await make(token, "short")).ok).toBe(false);
    expect((await make(token, "aaaaaaaaaaaaaaa")).ok).toBe(false);
    clock.atMs += DAY_MS;
    expect((await make(token)).ok).toBe(false);
    expect((await make(await users.firstRun.makeToken())).ok).toBe(true);
  });

  test("a session ends on expiry, sign-out or password change", async () => {
    const { users, clock, createUser, session } = await open();
    await createUser("ann", { prod: "operator" });
    const first = await session("ann");
    expect(first).toMatchObject({ name: "ann", grants: { prod: "operator" } });
    const again = () => (first === null ? null : users.revalidate(first.credential));
    clock.atMs += SESSION_MS - 1;
    expect(await again()).not.toBeNull();
    clock.atMs += 1;
    expect(await again()).toBeNull();
    const second = await session("ann");
    if (second?.credential.kind !== "session") throw new Error("no session");
    await users.sessions.end(second.credential.accountId, second.credential.hash);
    expect(await users.revalidate(second.credential)).toBeNull();
    const third = await session("ann");
    const change = { current: PASSWORD, next: "quite another password" };
    expect((await users.accounts.changePassword("local:ann", change)).ok).toBe(true);
    expect(third === null ? null : await users.revalidate(third.credential)).toBeNull();
  });

  test("a temporary password grants no roles and expires after a week", async () => {
    const { users, clock, signIn, session } = await open();
    const invited = await users.accounts.invite("ann", { "*": "admin" });
    const password = invited.ok ? invited.value.password : "";
    expect((await signIn("ann", password)).ok).toBe(true);
    expect((await session("ann"))?.grants).toEqual({});
    clock.atMs += 7 * DAY_MS;
    expect((await signIn("ann", password)).ok).toBe(false);
  });

  test("an API key is limited by both its own grants and its owner's current roles", async () => {
    const { users, clock, createUser, session, machine } = await open();
    await createUser("ann", { "*": "viewer", prod: "admin" });
    const ann = await session("ann");
    if (ann === null) throw new Error("no session");
    const make = (owner: User, grants: Grants) =>
      users.keys.make(owner, { name: "ci", grants, expiresInMs: 30 * DAY_MS });
    expect((await make(ann, { test: "operator" })).ok).toBe(false);
    const created = await make(ann, { prod: "operator" });
    if (!created.ok) throw new Error(created.error.message);
    const { secret, key } = created.value;
    const grants = async () => (await users.bySecret(secret))?.grants ?? null;
    expect(await grants()).toEqual({ prod: "operator" });
    // A key created with another key expires no later than that key.
    const byKey = await users.bySecret(secret);
    const child = byKey === null ? null : await make(byKey, { prod: "viewer" });
    expect(child?.ok === true && child.value.key.expiresAtMs).toBe(key.expiresAtMs);
    await users.accounts.setGrants("local:ann", { prod: "viewer" });
    expect(await grants()).toEqual({ prod: "viewer" });
    await users.accounts.setGrants("local:ann", { test: "admin" });
    expect(await grants()).toBeNull();
    await users.accounts.setGrants("local:ann", { prod: "admin" });
    expect(await grants()).toEqual({ prod: "operator" });
    await users.accounts.remove("local:ann");
    await createUser("ann", { "*": "admin" });
    expect(await grants(), "another ann").toBeNull();
    const other = await make(machine, { "*": "viewer" });
    if (!other.ok) throw new Error(other.error.message);
    expect(await users.bySecret(other.value.secret)).not.toBeNull();
    clock.atMs += 30 * DAY_MS;
    expect(await users.bySecret(other.value.secret)).toBeNull();
  });

  test("an API key's last use is recorded, and revocation takes effect immediately", async () => {
    const { users, clock, machine } = await open();
    const request = { name: "ci", grants: { "*": "viewer" }, expiresInMs: DAY_MS } as const;
    const created = await users.keys.make(machine, request);
    if (!created.ok) throw new Error(created.error.message);
    const lastUse = async () => (await users.keys.list(null))[0]?.lastUsedAtMs;
    expect(await lastUse()).toBeNull();
    const usedAtMs = clock.atMs;
    await users.bySecret(created.value.secret);
    clock.atMs += HOUR_MS / 2;
    await users.bySecret(created.value.secret);
    expect(await lastUse()).toBe(usedAtMs);
    expect(await users.keys.revoke(created.value.key.id, "local:ann")).toBe(false);
    expect(await users.keys.revoke(created.value.key.id, machine.id)).toBe(true);
    expect(await users.bySecret(created.value.secret)).toBeNull();
  });

  test("password guessing is throttled, without locking out a known browser", async () => {
    const { signIn, createUser, clock } = await open();
    await createUser("ann", { "*": "admin" });
    const before = await signIn("ann", PASSWORD);
    const browser = before.ok ? before.value.browser : "";
    const codes = new Set<string>();
    for (let guess = 1; guess <= 30; guess += 1) {
      const attempt = await signIn("ann", "a wrong password");
      codes.add(attempt.ok ? "ok" : attempt.error.code);
    }
    expect([...codes]).toEqual(["notSignedIn"]);
    expect(await signIn("ann", PASSWORD)).toMatchObject({ error: { code: "tooMany" } });
    expect((await signIn("ann", PASSWORD, { browser })).ok).toBe(true);
    // The lockout ends after 15 minutes.
    clock.atMs += 15 * 60_000;
    expect((await signIn("ann", PASSWORD)).ok).toBe(true);
  });

  test("the last admin cannot be removed or demoted, and user names are unique", async () => {
    const { users, createUser } = await open();
    await createUser("ann", { "*": "admin" });
    expect((await users.accounts.remove("local:ann")).ok).toBe(false);
    expect((await users.accounts.setGrants("local:ann", { prod: "admin" })).ok).toBe(false);
    const both = await Promise.all(
      ["bob", "bob"].map((name) => users.accounts.invite(name, { "*": "viewer" })),
    );
    expect(both.filter(({ ok }) => ok)).toHaveLength(1);
  });

  test("the audit log is read backwards, page by page, without a gap", async () => {
    const { audit } = await open();
    expect(await audit.page(undefined, 10)).toEqual({ entries: [], before: null });
    for (let i = 1; i <= 25; i += 1) {
      await audit.append({ ...changeOf(`req_${i}`), outcome: "done", changes: [] });
    }
    const sequenceNumbers: number[] = [];
    let before: number | undefined;
    do {
      const page = await audit.page(before, 10);
      sequenceNumbers.push(...page.entries.map(({ seq }) => seq));
      before = page.before ?? undefined;
    } while (before !== undefined);
    expect(sequenceNumbers).toEqual(Array.from({ length: 25 }, (_, i) => 25 - i));
  });

  test("a change gets exactly one audit entry, even if its process crashes", async () => {
    const { audit, clock } = await open();
    const entries = async () => {
      const page = await audit.page(undefined, 10);
      return page.entries.map(({ requestId, outcome }) => `${requestId} ${outcome}`);
    };
    for (const id of ["refused", "done", "died", "late"]) await audit.announce(changeOf(id));
    await audit.withdraw("refused");
    await audit.append({ ...changeOf("done"), outcome: "done", changes: [] });
    expect(await entries()).toEqual(["done done"]);
    clock.atMs += 3 * 60_000;
    expect((await entries()).toSorted()).toEqual(["died unknown", "done done", "late unknown"]);
    // The slow process finishes after its entry was already recorded as unknown.
    await audit.append({ ...changeOf("late"), outcome: "done", changes: [] });
    expect(await entries()).toHaveLength(3);
  });
});
