import type { AddressProposal } from "#model/contract/cluster/address-drivers.ts";
import type { Provisioning } from "#model/contract/cluster/provisioning.ts";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { Session } from "../../shared/session.ts";
import { plain } from "../../shared/terminal.ts";
import { waitWhile } from "../wait-while.ts";

/** IAM needs seconds to publish a new role, and Azure and Google Cloud several minutes. */
const ROLE_MS_MAX = 10 * 60_000;

/** Without this check, the application would restart under a module that never gets its address. */
export async function requireMovable(
  { session, controlPlane }: { readonly session: Session; readonly controlPlane: Provisioning },
  body: AddressProposal,
  timeoutMs = ROLE_MS_MAX,
): Promise<void> {
  const hasRole = controlPlane.addressRoles.length > 0;
  let obstacle = "";
  await waitWhile(session, hasRole ? Math.min(timeoutMs, ROLE_MS_MAX) : 0, async () => {
    const { problems, findings } = await session.api().call(cloudApi.addressPreflight, { body });
    // Azure's interfaces often have a group each, which doctor reports, and which hinders no move.
    const failed = findings.filter(
      ({ outcome, topic }) => outcome !== "green" && topic !== "groups",
    );
    obstacle = [...problems, ...failed][0]?.text ?? "";
    return obstacle === "" ? null : `waiting for the control plane's role: ${obstacle}`;
  }).catch((error: unknown) => {
    if (obstacle === "" || session.terminal.signal.aborted) throw error;
    throw new CliError(
      EXIT.failed,
      `the control plane cannot move the address: ${plain(obstacle)}`,
      hasRole ? "" : "give the server credentials for that cloud",
    );
  });
}
