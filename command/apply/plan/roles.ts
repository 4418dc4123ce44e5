/** Plans the roles of users and groups. A role in a cluster that the file omits is kept. */
import { EVERY_CLUSTER, GRANTS_MAX, type Grants, roleIn } from "#model/contract/access/grants.ts";
import type { PersonView } from "#model/contract/access/users.ts";
import type { Role } from "#model/contract/agent/commands.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import type { Api } from "../../shared/api.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { DeclaredCluster } from "../file/declaration.ts";
import { difference, type Execution, ownValue } from "./change.ts";
import type { Scope } from "./scope.ts";

type RoleScope = Scope<Pick<DeclaredCluster, "users" | "groups">>;
type Kind = "users" | "groups";

/** One line of the file. */
interface Assignment {
  readonly scope: RoleScope;
  readonly clusterId: string;
  /** Null revokes the role. */
  readonly role: Role | null;
}

function assignmentsOf(scopes: readonly RoleScope[], kind: Kind): Map<string, Assignment[]> {
  const byName = new Map<string, Assignment[]>();
  for (const scope of scopes) {
    for (const [name, role] of Object.entries(scope.declared[kind] ?? {})) {
      const assignments = byName.get(name) ?? [];
      assignments.push({ scope, clusterId: scope.cluster ?? EVERY_CLUSTER, role: role || null });
      byName.set(name, assignments);
    }
  }
  return byName;
}

function withRoles(grants: Grants, assignments: readonly Assignment[]): Grants {
  const roles = new Map(Object.entries(grants));
  for (const { clusterId, role } of assignments) {
    if (role === null) roles.delete(clusterId);
    else roles.set(clusterId, role);
  }
  return Object.fromEntries(roles);
}

/** A role in a cluster that could not be created would let its holder create that cluster. */
const applicable = (assignments: readonly Assignment[], execution: Execution): Assignment[] =>
  assignments.filter(
    ({ clusterId, role }) => role === null || !execution.failedClusters.has(clusterId),
  );

/** Reports a mistake if the holder would have too many roles. */
function roleDifferences(
  path: [Kind, string],
  grants: Grants,
  all: readonly Assignment[],
): string[] {
  const remaining = roleIn(withRoles(grants, all), null);
  for (const { scope, role } of all) {
    if (role === null && remaining !== null)
      scope.note(`${path[1]} is still ${remaining} here, through a role in all clusters`);
  }
  if (Object.keys(withRoles(grants, all)).length > GRANTS_MAX) {
    const text = `too many clusters: grant roles on at most ${GRANTS_MAX}, or move it to the top-level ${path[0]}`;
    all.at(-1)?.scope.mistake(path, text);
  }
  return all.flatMap(({ clusterId, role }) =>
    difference(
      clusterId === EVERY_CLUSTER ? "all clusters" : clusterId,
      ownValue(grants, clusterId),
      role,
    ),
  );
}

const roleConflicts = (
  [kind, name]: [Kind, string],
  grants: Grants,
  all: readonly Assignment[],
): string[] =>
  all.flatMap(({ scope, clusterId }) =>
    scope
      .staleKeys([kind, name], { [kind]: { [name]: ownValue(grants, clusterId) } })
      .map((text) => (scope.cluster === null ? text : `${scope.cluster}: ${text}`)),
  );

export async function listUsers(api: Api): Promise<PersonView[]> {
  const users: PersonView[] = [];
  for (let cursor: string | null | undefined; cursor !== null;) {
    const page = await api.call(accessApi.listUsers, { query: { limit: 1000, cursor } });
    users.push(...page.people);
    cursor = page.next ?? null;
  }
  return users;
}

async function planUsers(
  top: RoleScope,
  declared: Map<string, Assignment[]>,
  selfId: string,
): Promise<void> {
  const { api } = top;
  const users = await listUsers(api);
  const admins = users.filter(({ grants }) => roleIn(grants, null) === "admin");
  for (const [name, all] of declared) {
    const id = `local:${name}`;
    const user = users.find((other) => other.id === id);
    const differences = roleDifferences(["users", name], user?.grants ?? {}, all);
    const losesAdmin = roleIn(withRoles(user?.grants ?? {}, all), null) !== "admin";
    if (differences.length > 0 && id === selfId)
      all[0]?.scope.mistake(["users", name], "you cannot change your own role: ask another admin");
    else if (losesAdmin && admins.length === 1 && admins[0] === user)
      top.mistake(["users", name], "this is the last admin of all clusters: add another one first");
    top.add({
      subject: `user ${name}`,
      isNew: user === undefined && differences.length > 0,
      differences,
      conflicts: roleConflicts(["users", name], user?.grants ?? {}, all),
      async run(execution) {
        const assignments = applicable(all, execution);
        if (assignments.length === 0)
          throw new CliError(EXIT.failed, "a change in the cluster has failed");
        if (user === undefined) {
          const body = { name, grants: withRoles({}, assignments) };
          const { password } = await api.call(accessApi.createUser, { body });
          return execution.issue({ kind: "password", cluster: null, name, value: password });
        }
        // The route replaces all roles, so one that was revoked since the plan must not return.
        const { grants = {} } = (await listUsers(api)).find((other) => other.id === id) ?? {};
        await api.call(accessApi.setGrants, {
          id,
          body: { grants: withRoles(grants, assignments) },
        });
      },
    });
  }
}

async function planGroups(top: RoleScope, declared: Map<string, Assignment[]>): Promise<void> {
  const { api } = top;
  const { provider } = await api.call(accessApi.getProvider);
  for (const [name, all] of declared) {
    if (provider === null) {
      if (all.every(({ role }) => role === null)) continue;
      all[0]?.scope.mistake(
        ["groups", name],
        "no identity provider is configured: run mirrorfarm provider set",
      );
      continue;
    }
    const grants = ownValue(provider.groups, name);
    const differences = roleDifferences(["groups", name], grants ?? {}, all);
    top.add({
      subject: `group ${name}`,
      isNew: grants === undefined && differences.length > 0,
      differences,
      conflicts: roleConflicts(["groups", name], grants ?? {}, all),
      async run(execution) {
        const { provider: latest } = await api.call(accessApi.getProvider);
        if (latest === null) throw new CliError(EXIT.conflict, "the identity provider was removed");
        const roles = withRoles(ownValue(latest.groups, name) ?? {}, applicable(all, execution));
        const groups = Object.entries({ ...latest.groups, [name]: roles }).filter(
          ([other]) => other !== name || Object.keys(roles).length > 0,
        );
        const body = { ...latest, groups: Object.fromEntries(groups) };
        await api.call(accessApi.setProvider, { body });
      },
    });
  }
}

/** Adds the changes to `top`. `scopes` are the parts of the file whose roles apply. */
export async function planRoles(top: RoleScope, scopes: readonly RoleScope[]): Promise<void> {
  const declared = {
    users: assignmentsOf(scopes, "users"),
    groups: assignmentsOf(scopes, "groups"),
  };
  const kinds = (["users", "groups"] as const).filter((kind) => declared[kind].size > 0);
  if (kinds.length === 0) return;
  const me = await top.api.call(sessionApi.me);
  for (const kind of kinds) {
    const [first] = [...declared[kind].values()].flat();
    if (roleIn(me.grants, null) !== "admin")
      first?.scope.mistake([kind], "only an admin of all clusters can read and grant roles", true);
    else if (kind === "users") await planUsers(top, declared.users, me.id);
    else await planGroups(top, declared.groups);
  }
}
