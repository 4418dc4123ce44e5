/** Detects why clients cannot rely on an address even though the cloud routes it correctly. */
import * as z from "zod/mini";
import { addressDriverOf, type ClusterSettings } from "../contract/cluster/configuration.ts";
import type { ModuleView } from "../contract/status/snapshot.ts";
import { isServing } from "./lifecycle.ts";

/** These drivers deliver packets untranslated, so the primary must hold the address itself. */
const UNTRANSLATED = [
  "aws-route",
  "aws-secondary-ip",
  "azure-ip-config",
  "azure-user-defined-route",
  "gcp-route",
];
const Addresses = z.object({ modules: z.record(z.string(), z.object({ address: z.string() })) });

export const needsVip = (driver: string): boolean => UNTRANSLATED.includes(driver);

/** The address that the cluster's driver expects in the module's `<vip>`. */
export function routedAddressOf(cluster: ClusterSettings, moduleId: string): string | undefined {
  const { driver, settings } = addressDriverOf(cluster, moduleId);
  if (!needsVip(driver)) return undefined;
  return Addresses.safeParse(settings).data?.modules[moduleId]?.address;
}

type Evidence = {
  readonly address: ModuleView["address"];
  readonly nodes: Readonly<ModuleView["nodes"]>;
};

export function unheldAddress({ address: { driver, address }, nodes }: Evidence): string | null {
  if (address === null || !needsVip(driver)) return null;
  const lacking = nodes.find(
    ({ report }) =>
      report !== null &&
      isServing(report.state) &&
      !report.vips.some((vip) => vip.address === address),
  );
  if (lacking === undefined) return null;
  return `${driver} directs clients to ${address}, but ${lacking.nodeId} does not hold that address: add it to the module's <vip> (in a template, --set vip=${address})`;
}

export function addressGap(evidence: Evidence): string | null {
  const { text, wouldFailoverFail } = evidence.address;
  return unheldAddress(evidence) ?? (wouldFailoverFail ? text : null);
}
