/** Caller identities and all authorization checks. */

import { includesRole, roleIn, strongestRole } from "#model/contract/access/grants.ts";
import type { Role } from "#model/contract/agent/commands.ts";
import { assert } from "#model/shared/assert.ts";
import type { SignedBy } from "../../access/nodes/request-signature.ts";
import type { User } from "../../access/users/user.ts";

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

export type Caller =
  | { readonly kind: "nobody" }
  | ({ readonly kind: "person" } & User)
  | ({ readonly kind: "node" } & SignedBy);

/** A null `clusterId` requires the role globally. */
export function mayCall(caller: Caller, role: RouteRole, clusterId: string | null): boolean {
  if (role === "none") return true;
  if (role === "node") return caller.kind === "node";
  if (caller.kind !== "person") return false;
  return role === "person" || includesRole(roleIn(caller.grants, clusterId), role);
}

/** `params` are the path parameters. */
export function mayUse(
  caller: Caller,
  { role, scope }: { readonly role: RouteRole; readonly scope: RouteScope },
  params: Readonly<Record<string, string>>,
): boolean {
  const isRole = role !== "none" && role !== "person" && role !== "node";
  if (scope === "anywhere" && isRole && caller.kind === "person") {
    return includesRole(strongestRole(caller.grants), role);
  }
  return mayCall(caller, role, scope === "cluster" ? (params["c"] ?? null) : null);
}

/** For handlers of routes with the role `node`. */
export function asNode(caller: Caller): SignedBy {
  assert(caller.kind === "node", "a node route was called without a node identity");
  return caller;
}

/** For handlers of routes that require a user. */
export function asUser(caller: Caller): User {
  assert(caller.kind === "person", "a user route was called without a user identity");
  return caller;
}

/** How events and records name a caller. */
export function actorOf(caller: Caller): string {
  if (caller.kind === "person") return `person:${caller.name}`;
  return caller.kind === "node" ? `node:${caller.nodeId}` : "nobody";
}
