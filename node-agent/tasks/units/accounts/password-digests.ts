import { hash } from "node:crypto";
import type { PasswordDigests } from "#model/units/standby/compare-passwords.ts";
import { passwordEntries } from "../../system/node-accounts.ts";

/** A digest does not reveal the entry's salt, without which no password can be tested against it. */
export async function passwordDigests(users: readonly string[]): Promise<PasswordDigests> {
  const wanted = new Set(users);
  return (wanted.size === 0 ? [] : await passwordEntries())
    .filter(([name = ""]) => wanted.has(name))
    .map(([name = "", entry = ""]) => [name, hash("sha256", entry, "base64").slice(0, 8)] as const)
    .sort(([a], [b]) => (a < b ? -1 : 1));
}
