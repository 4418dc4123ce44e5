import type { Command } from "commander";
import type { TokenAnswer } from "#model/contract/access/enrolment.ts";
import { NodeName } from "#model/contract/common.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";

export function addRecoverCommand(program: Command, session: Session): void {
  const cluster = program.commands.find((command) => command.name() === "cluster");
  cluster
    ?.command("recover")
    .description(
      "rebuild a cluster from its nodes, after its control plane was lost without a backup",
    )
    .argument("<name>", "the cluster's name on the lost control plane")
    .argument("<node...>", "the names of its nodes")
    .action((name: string, nodes: string[]) => recover(session, name, nodes));
}

async function recover(session: Session, name: string, nodes: readonly string[]): Promise<void> {
  const invalid = nodes.find((node) => !NodeName.safeParse(node).success);
  if (invalid !== undefined) {
    const remedy = "give only names, such as node1 node2: the nodes bring their addresses";
    throw new CliError(EXIT.usage, `invalid node name "${invalid}"`, remedy);
  }
  const api = session.api(name);
  const { clusters } = await api.call(clusterApi.list);
  if (!clusters.some(({ id }) => id === name))
    await api.call(clusterApi.configure, { body: { seenVersion: 0 } });
  const tokens: TokenAnswer[] = [];
  for (const node of new Set(nodes))
    tokens.push(await api.call(nodeApi.createToken, { body: { node, isRecovery: true } }));
  const lines = tokens.map(
    ({ node, joinCommand }) => `# Run on ${node} as root within 24 hours:\n${joinCommand}`,
  );
  session.terminal.out(session.json ? JSON.stringify({ tokens }) : lines.join("\n\n"));
}
