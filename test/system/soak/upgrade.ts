import { upgradeControlPlane, upgradeNode } from "../../site/package-upgrade.ts";
import { RELOAD_MS } from "./actions.ts";
import { pause } from "./impact.ts";
import type { ImpactChecker } from "./impact-checker.ts";
import { awaitProtected } from "./invariants.ts";
import type { SoakSite } from "./soak-site.ts";
import { allowForAll } from "./step.ts";

/** Upgrades a site that has just been provisioned, so node1 is the primary of every mirror. */
export async function upgradeUnderLoad(site: SoakSite, impact: ImpactChecker): Promise<void> {
  site.hasControlPlane = false;
  await upgradeControlPlane(site);
  await site.poll("the control plane", async () => (await site.api.snapshot()).ok);
  await awaitProtected(site);
  site.hasControlPlane = true;
  const allowed = allowForAll(site, pause(RELOAD_MS));
  for (const node of ["node2", "node1"])
    await impact.allow({ ...allowed, reloads: node }, () => upgradeNode(site, node));
  await awaitProtected(site);
}
