import { type Grants, roleIn } from "#model/contract/access/grants.ts";
import { type Permission, permits } from "#model/contract/access/permissions.ts";

/** Why the user lacks the permission; null if they have it. */
export function denialText(
  grants: Grants,
  permission: Permission,
  clusterId: string | null,
): string | null {
  if (permits(grants, permission, clusterId)) return null;
  const required = `Requires the ${permission.role} role`;
  if (permission.scope === "anywhere") return `${required}.`;
  return permission.scope === "everywhere" || clusterId === null
    ? `${required} in all clusters.`
    : `${required} (your role: ${roleIn(grants, clusterId) ?? "none"}).`;
}
