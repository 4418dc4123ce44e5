/** The accounts of /etc/passwd and /etc/group. A directory service gives its own to both nodes. */
import { isFixedId } from "#model/protect/plan-accounts.ts";
import type { LocalAccount } from "#model/standby/compare-manifest.ts";
import type { Discovery, ManifestAccount } from "#model/standby/manifest.ts";
import {
  ADMINISTRATOR_GROUPS,
  type Group,
  localGroups,
  localUsers,
  loginUsers,
  shadowEntries,
  type User,
} from "../inspection/node-accounts.ts";

type Tables = {
  readonly users: readonly User[];
  readonly groups: readonly Group[];
  readonly passwords: ReadonlyMap<string, string>;
  /** Whether each login user administers the node. */
  readonly logins: ReadonlyMap<string, boolean>;
};

export class LocalAccounts {
  readonly #tables: Tables;

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  static async read(): Promise<LocalAccounts> {
    return new LocalAccounts({
      users: await localUsers(),
      groups: await localGroups(),
      passwords: new Map((await shadowEntries()).map(([name = "", hash = ""]) => [name, hash])),
      logins: new Map(
        (await loginUsers()).map(({ name, isAdministrator }) => [name, isAdministrator]),
      ),
    });
  }

  nameOf(kind: "uid" | "gid", id: number): string {
    return this.#table(kind).find((account) => account.id === id)?.name ?? String(id);
  }

  /** Root's, if the node has no such account. */
  idOf(kind: "uid" | "gid", name: string): number {
    return this.#table(kind).find((account) => account.name === name)?.id ?? (Number(name) || 0);
  }

  get all(): LocalAccount[] {
    const { users, groups, passwords } = this.#tables;
    return [
      ...groups.map(({ name, id }): LocalAccount => {
        const isAdministrator = ADMINISTRATOR_GROUPS.includes(name) || this.#isAdministrator(name);
        return { kind: "gid", name, id, groups: [], password: "", isAdministrator };
      }),
      ...users.map(
        ({ name, id }): LocalAccount => ({
          ...{ kind: "uid", name, id, groups: this.#groupsOf(name) },
          password: passwords.get(name) ?? "",
          isAdministrator: id === 0 || this.#isAdministrator(name),
        }),
      ),
    ];
  }

  /** An administrator who runs the application gets no password and no privileges on the other node. */
  neededBy(
    discovery: Pick<Discovery, "users" | "groups" | "owners" | "servesLoginUsers">,
  ): ManifestAccount[] {
    const { users, groups, passwords, logins } = this.#tables;
    const isAmong = (keys: readonly string[], { name, id }: User | Group): boolean =>
      keys.includes(name) || keys.includes(String(id));
    const isLogin = ({ name }: User): boolean =>
      discovery.servesLoginUsers && logins.get(name) === false;
    const needed = users.filter(
      (user) => !isFixedId(user.id) && (isAmong(discovery.users, user) || isLogin(user)),
    );
    const neededGroups = groups.flatMap((group): ManifestAccount[] => {
      const members = needed.filter(({ gid }) => gid === group.id);
      if (isFixedId(group.id) || (members.length === 0 && !isAmong(discovery.groups, group)))
        return [];
      return [
        { kind: "gid", name: group.name, id: group.id, user: null, isLogin: members.some(isLogin) },
      ];
    });
    const neededUsers = needed.map((user): ManifestAccount => {
      const { name, id, gid, home, shell } = user;
      const password = this.#isAdministrator(name) ? undefined : passwords.get(name);
      const plain = this.#groupsOf(name).filter((group) => !ADMINISTRATOR_GROUPS.includes(group));
      return {
        ...{ kind: "uid", name, id, isLogin: isLogin(user) },
        user: {
          group: this.nameOf("gid", gid),
          groups: this.#isAdministrator(name) ? [] : plain,
          home,
          shell,
        },
        password: isLogin(user) || /^[^!*]/u.test(password ?? "") ? password : undefined,
      };
    });
    return [...neededGroups, ...neededUsers].map((account) => ({
      ...account,
      hasAnyId: !account.isLogin && !discovery.owners[account.kind].includes(account.id),
    }));
  }

  #table(kind: "uid" | "gid"): readonly (User | Group)[] {
    return kind === "uid" ? this.#tables.users : this.#tables.groups;
  }

  #isAdministrator(name: string): boolean {
    return this.#tables.logins.get(name) === true;
  }

  #groupsOf(user: string): string[] {
    return this.#tables.groups
      .filter(({ members }) => members.includes(user))
      .map(({ name }) => name);
  }
}
