/** A host name ends with its module, but an application may have stored its data under that name. */
import type { ModuleSource } from "../contract/cluster/drafts.ts";
import type { ModuleView } from "../contract/status/snapshot.ts";
import { attributeIn } from "./source-attribute.ts";

/** The name in `<vhost>`; empty if there is none. */
export const hostNameIn = (source: ModuleSource): string =>
  attributeIn(source, { element: "virtualhostname", attribute: "name" }) ?? "";

/** The warning before an uninstallation; null if the last primary has that name itself. */
export function hostNameLoss({ nodes, witness }: ModuleView, name: string): string | null {
  const isNamed = (nodeId: string): boolean => name.split(".")[0] === nodeId;
  if (name === "" || witness?.primary == null || isNamed(witness.primary)) return null;
  const owner = nodes.find(({ nodeId }) => isNamed(nodeId))?.nodeId;
  const remedy =
    owner === undefined
      ? "give that name to the node that will run it"
      : `switch over to ${owner} before the removal, or give that name to ${witness.primary}`;
  return `the application no longer has the host name ${name} on ${witness.primary}, and may not find its data (${remedy})`;
}
