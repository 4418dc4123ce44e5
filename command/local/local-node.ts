import { loadIdentity } from "../../node-agent/cluster/identity/identity-store.ts";
import { CliError, EXIT } from "../shared/exit.ts";

/** This node's name, read without the agent. A damaged identity must not prevent a diagnosis. */
export async function localNodeId(stateDirectory: string): Promise<string> {
  const identity = await loadIdentity(stateDirectory);
  if (identity.ok) return identity.value.nodeId;
  if (identity.error.kind === "notEnrolled") {
    const remedy = "run this on a node, or name its state directory with --state";
    throw new CliError(EXIT.notFound, `${stateDirectory} has not joined a cluster`, remedy);
  }
  if (/EACCES|EPERM/.test(identity.error.detail)) {
    throw new CliError(EXIT.notAllowed, `cannot read ${stateDirectory}`, "run this as root");
  }
  return "local";
}
