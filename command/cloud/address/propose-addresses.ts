/** Reads the nodes' VMs with the operator's credentials, and shows a module's address. It changes nothing. */
import { describeError } from "#model/shared/describe-error.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import { plain } from "../../shared/terminal.ts";
import { findTerraform } from "../deploy-tools.ts";
import type { AddressProject } from "./address-project.ts";
import type { AddressedModule, Addresses } from "./addresses.ts";
import { foreignDriverOf } from "./cluster-changes.ts";
import { describeAddress } from "./describe-addresses.ts";
import { CLOUD_NAMES, locateNodes, refused, requireOwnVms } from "./locate-nodes.ts";
import type { AddressRequest } from "./options.ts";
import { planAddresses, resourceNameOf } from "./plan-addresses.ts";

const READERS = {
  aws: () => import("./read-aws.ts"),
  azure: () => import("./read-azure.ts"),
  gcp: () => import("./read-gcp.ts"),
};

export async function proposeAddresses(
  project: AddressProject,
  module: AddressedModule,
  request: AddressRequest,
): Promise<Addresses> {
  const { session, cluster, controlPlane, applied, earlier } = project;
  const { nodes: views, cluster: stored } = await session.api().snapshot();
  const driver = foreignDriverOf(stored.settings, module.name);
  if (driver !== null) {
    throw refused(
      `the address driver ${driver} already has settings for ${module.name}`,
      `omit --cloud-address to use them, or remove ${module.name} from the driver's settings`,
    );
  }
  const { cloud, nodes } = locateNodes(views);
  const name = earlier[0]?.name ?? resourceNameOf(cluster, controlPlane);
  const { readVms } = await READERS[cloud]();
  const placement = await readVms(session, nodes, { ...module, name }, earlier).catch(
    (error: unknown) => {
      if (error instanceof CliError && error.status !== EXIT.failed) throw error;
      throw new CliError(
        EXIT.failed,
        `cannot read the nodes' VMs: ${plain(describeError(error))}`,
        `sign in to ${CLOUD_NAMES[cloud]} with an account that may read them and their network`,
      );
    },
  );
  requireOwnVms(views, placement);
  const facts = { cluster, name, controlPlane, placement, applied, earlier };
  const addresses = planAddresses(facts, module, request);
  session.terminal.err(describeAddress(addresses, module, controlPlane, applied));
  if (cloud !== "aws") findTerraform(session.environment);
  return addresses;
}
