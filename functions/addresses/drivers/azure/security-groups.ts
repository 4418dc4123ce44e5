/** Compares the security groups of a mirror's interfaces, which Azure's metadata service does not list. */
import * as z from "zod/mini";
import { groupsFinding } from "#model/cloud-vms/compare-groups.ts";
import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import { ORIGIN } from "#model/states/public-address.ts";
import { type Nic, type Nics, primaryConfiguration, Reference } from "./resources.ts";

const REMEDY =
  "give both interfaces the same groups: `az network nic update --ids INTERFACE --network-security-group GROUP`, and `az network nic ip-config update --resource-group RESOURCE_GROUP --nic-name INTERFACE --name CONFIGURATION --application-security-groups GROUP...`";

/** As `resource-group/type/name`, in lower case because Azure varies the case. */
function groupsOf(nic: Nic): string[] {
  const network = Reference.safeParse(nic.properties["networkSecurityGroup"]).data ?? [];
  const listed = primaryConfiguration(nic)?.properties["applicationSecurityGroups"];
  const application = z.array(Reference).safeParse(listed).data ?? [];
  return [network, application]
    .flat()
    .map(({ id }) => id.toLowerCase().replace(/^.*\/resourcegroups\/|providers\/[^/]+\//g, ""));
}

/** Empty if an interface is missing, which the driver's plan reports. */
export function securityGroupFindings(nics: Nics, standby: string): PreflightFinding[] {
  const own = nics.get(standby);
  if (own === undefined) return [];
  return [...nics]
    .filter(([nodeId]) => nodeId !== standby && nodeId !== ORIGIN)
    .map(([nodeId, { body }]) =>
      groupsFinding({ subject: `security groups of ${nodeId} and ${standby}`, remedy: REMEDY }, [
        { nodeId, value: groupsOf(body) },
        { nodeId: standby, value: groupsOf(own.body) },
      ]),
    )
    .map((finding) => ({ ...finding, topic: "groups" }));
}
