import type { ReactNode } from "react";
import { type Crumb, Frame } from "../../shell/frame.tsx";
import { useDenial } from "../../shell/permissions.tsx";

export const CLUSTERS: Crumb = { text: "Clusters", href: "/" };
export const ROLLOUTS: Crumb = { text: "Rollouts", href: "/rollouts" };
export const PATCHES: Crumb = { text: "Patches", href: "/patches" };
export const UPGRADES: Crumb = { text: "Upgrades", href: "/upgrades" };
export const NOTIFICATIONS: Crumb = { text: "Notifications", href: "/notifications" };

/** The frame of the pages that span all clusters. */
export function FleetFrame({
  crumbs,
  notifications,
  children,
}: {
  readonly crumbs: readonly Crumb[];
  readonly notifications: ReactNode;
  readonly children: ReactNode;
}) {
  const hasGlobalRole = useDenial()({ role: "viewer", scope: "everywhere" }) === null;
  return (
    <Frame
      liveness={null}
      crumbs={crumbs}
      navigation={{
        title: { text: "Mirrorfarm", href: "/" },
        items: [CLUSTERS, ROLLOUTS, PATCHES, UPGRADES, ...(hasGlobalRole ? [NOTIFICATIONS] : [])],
      }}
      notifications={notifications}
    >
      {children}
    </Frame>
  );
}
