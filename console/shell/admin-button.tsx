import Button, { type ButtonProps } from "@cloudscape-design/components/button";
import { useNavigate, useParams } from "react-router";
import { roleIn } from "#model/contract/access/grants.ts";
import { useSession } from "./session.tsx";

/**
 * Why admin actions are disabled; null for the cluster's admin. With `isGlobal`, or outside a
 * cluster, the user must be an admin of all clusters.
 */
export function useWhyNotAdmin(isGlobal = false): string | null {
  const { cluster = null } = useParams();
  const clusterId = isGlobal ? null : cluster;
  const role = roleIn(useSession().me.grants, clusterId);
  if (role === "admin") return null;
  return clusterId === null
    ? "Requires the admin role in all clusters."
    : `Requires the admin role (your role: ${role ?? "none"}).`;
}

/** Disabled, with the reason, for anyone but an admin. `href` is a page of the console. */
export function AdminButton({
  isGlobal,
  href,
  ...props
}: ButtonProps & { readonly isGlobal?: boolean }) {
  const navigate = useNavigate();
  const reason = useWhyNotAdmin(isGlobal);
  if (reason !== null) return <Button {...props} disabled disabledReason={reason} />;
  if (href === undefined) return <Button {...props} />;
  return <Button {...props} onClick={() => void navigate(href)} />;
}
