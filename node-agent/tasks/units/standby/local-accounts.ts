/** The accounts of /etc/passwd and /etc/group. A directory service gives its own to both nodes. */
import { hash } from "node:crypto";
import { isFixedId } from "#model/units/plan/plan-accounts.ts";
import type { Discovery, ManifestAccount } from "#model/units/standby/manifest.ts";
import {
  ADMINISTRATOR_GROUPS,
  localGroups,
  localUsers,
  loginUsers,
  shadowEntries,
} from "../../system/node-accounts.ts";
import { stampOfPaths } from "../../system/stamps.ts";

export const accountStamp = (): string =>
  stampOfPaths(["/etc/passwd", "/etc/group", "/etc/shadow", "/run/systemd/users"]);

export class LocalAccounts {
  /** Groups come first. `isLogin`: a user in the range of login users, who is no administrator. */
  readonly all: readonly ManifestAccount[];
  readonly #names: ReadonlyMap<string, string>;

  constructor(all: readonly ManifestAccount[]) {
    this.all = all;
    this.#names = new Map(all.toReversed().map(({ kind, id, name }) => [kind + id, name]));
  }

  static async read(): Promise<LocalAccounts> {
    const [groups, logins] = [await localGroups(), await loginUsers()];
    const shadow = new Map((await shadowEntries()).map(([name, ...fields]) => [name, fields]));
    const administrators = logins.filter((one) => one.isAdministrator).map(({ name }) => name);
    const users = (await localUsers()).map(({ name, id, gid, home, shell }): ManifestAccount => {
      const isAdministrator = id === 0 || administrators.includes(name);
      const isLogin = !isAdministrator && logins.some((one) => one.name === name);
      // An empty password would let anybody log in.
      const [secret = "*", ...days] = shadow.get(name) ?? [];
      const aging = Array.from({ length: 6 }, (_, at) => /^\d+$/u.exec(days[at] ?? "")?.[0] ?? "");
      // Each tool has its own way to say that an account has no password.
      const plain = isLogin || /^[^!*]/u.test(secret) ? secret : "*";
      const group = groups.find((one) => one.id === gid)?.name ?? String(gid);
      const others = groups.filter(({ members }) => members.includes(name));
      return {
        ...{ kind: "uid", name, id, isLogin, isAdministrator, aging },
        user: { group, home, shell, groups: others.map((one) => one.name).sort() },
        password: isAdministrator ? `!${hash("sha256", plain)}` : plain,
      };
    });
    return new LocalAccounts([
      ...groups.map(({ name, id }): ManifestAccount => {
        const isAdministrator = [...ADMINISTRATOR_GROUPS, ...administrators].includes(name);
        return { kind: "gid", name, id, user: null, isLogin: false, isAdministrator };
      }),
      ...users,
    ]);
  }

  /** Changes with the name of any id. */
  get ids(): string {
    return hash("sha256", [...this.#names].join());
  }

  nameOf(kind: "uid" | "gid", id: number): string {
    return this.#names.get(kind + id) ?? String(id);
  }

  /** Root's, if the node has no such account. */
  idOf(kind: "uid" | "gid", name: string): number {
    return (
      this.all.find((one) => one.kind === kind && one.name === name)?.id ?? (Number(name) || 0)
    );
  }

  /** An administrator who runs the application gets no password and no privileges on the other node. */
  divide(
    discovery: Pick<Discovery, "users" | "groups" | "owners" | "servesLoginUsers">,
  ): Record<"needed" | "others", ManifestAccount[]> {
    const isNamed = ({ kind, name, id }: ManifestAccount): boolean =>
      discovery[kind === "uid" ? "users" : "groups"].some((key) => [name, `${id}`].includes(key));
    const isServed = (one: ManifestAccount): boolean => discovery.servesLoginUsers && one.isLogin;
    const users = this.all.filter((one) => one.user && (isNamed(one) || isServed(one)));
    const result: Record<"needed" | "others", ManifestAccount[]> = { needed: [], others: [] };
    for (const one of this.all) {
      const members = users.filter((user) =>
        one.user ? user === one : user.user?.group === one.name,
      );
      const isNeeded = !isFixedId(one.id) && (members.length > 0 || isNamed(one));
      const isLogin = members.some(isServed);
      const hasAnyId = !isLogin && !(isNeeded && discovery.owners[one.kind].includes(one.id));
      const isStripped = isNeeded && one.isAdministrator && one.user !== null;
      result[isNeeded ? "needed" : "others"].push({
        ...{ ...one, isLogin, hasAnyId },
        ...(isStripped && {
          password: undefined,
          aging: undefined,
          user: one.user && { ...one.user, groups: [] },
        }),
      });
    }
    return result;
  }
}
