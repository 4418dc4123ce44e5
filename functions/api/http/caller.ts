/** Caller identities and all authorization checks. */

import { type Permission, permits, type RouteRole } from "#model/contract/access/permissions.ts";
import { assert } from "#model/shared/assert.ts";
import type { SignedBy } from "../../access/nodes/request-signature.ts";
import type { User } from "../../access/users/user.ts";

export type Caller =
  | { readonly kind: "nobody" }
  | ({ readonly kind: "person" } & User)
  | ({ readonly kind: "node" } & SignedBy);

export function mayUse(caller: Caller, permission: Permission, clusterId: string | null): boolean {
  if (caller.kind === "person") return permits(caller.grants, permission, clusterId);
  return permission.role === "none" || (permission.role === "node" && caller.kind === "node");
}

/** A null `clusterId` requires the role globally. */
export const mayCall = (caller: Caller, role: RouteRole, clusterId: string | null): boolean =>
  mayUse(caller, { role, scope: "cluster" }, clusterId);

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
