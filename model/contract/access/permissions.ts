/** What a request requires of a user. The control plane enforces it, and the console offers no more. */
import { type CommandRequest, ROLE_OF_COMMAND, type Role } from "../agent/commands.ts";
import { type Grants, includesRole, roleIn, strongestRole } from "./grants.ts";

/**
 * `none` needs no authentication. `person` is any signed-in user, even one without a role. `node`
 * is an enrolled node.
 */
export type RouteRole = "none" | "person" | Role | "node";
/**
 * Where the user needs the role: in the path's cluster, in all clusters, or in any cluster. An
 * `anywhere` route must filter its results by the caller's access.
 */
export type RouteScope = "cluster" | "everywhere" | "anywhere";

/** Every route declaration is one. */
export interface Permission {
  readonly role: RouteRole;
  readonly scope: RouteScope;
}

/** Without a `clusterId`, the scope `cluster` requires the role in all clusters. */
export function permits(
  grants: Grants,
  { role, scope }: Permission,
  clusterId: string | null,
): boolean {
  if (role === "none" || role === "person") return true;
  if (role === "node") return false;
  if (scope === "anywhere") return includesRole(strongestRole(grants), role);
  return includesRole(roleIn(grants, scope === "cluster" ? clusterId : null), role);
}

/** Choosing a version configures the module, and a discard loses data. */
export function commandPermission(
  request: Pick<CommandRequest, "kind" | "version" | "aside">,
): Permission {
  const needsAdmin = request.version !== undefined || request.aside?.discard !== undefined;
  return { role: needsAdmin ? "admin" : ROLE_OF_COMMAND[request.kind], scope: "cluster" };
}

/** A job that spans clusters requires its route's role in each of them. */
export const inEachCluster = ({ role }: Permission): Permission => ({ role, scope: "cluster" });

/** For what acts with the control plane's own cloud identity, which all clusters share. */
export const ADMIN_OF_ALL_CLUSTERS: Permission = { role: "admin", scope: "everywhere" };

/** On a server, only administrators can read the journal, so a viewer cannot read a machine's. */
export const JOURNAL_PERMISSION: Permission = { role: "operator", scope: "cluster" };
