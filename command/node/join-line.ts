import type { TokenAnswer } from "#model/contract/access/enrolment.ts";
import { isLoopbackHost } from "#model/shared/hosts.ts";
import type { Api } from "../shared/api.ts";

/** The join command for a token, or a shell comment if the node cannot reach the control plane. */
export async function joinLine(api: Api, created: TokenAnswer): Promise<string> {
  const { agentUrl, node, token, joinCommand } = created;
  const manual = `echo ${token} | mirrorfarm join --url ${agentUrl} --node ${node}`;
  if (!isLoopbackHost(new URL(agentUrl).hostname)) return joinCommand ?? manual;
  const { nodes } = (await api.snapshot()).cluster.settings;
  const addresses = Object.values(nodes.find(({ id }) => id === node)?.addresses ?? {});
  if (addresses.length > 0 && addresses.every(isLoopbackHost)) return manual;
  return `# The control plane listens on loopback only. Restart it with --url ADDRESS, then run: mirrorfarm --cluster ${await api.cluster()} token create ${node}`;
}
