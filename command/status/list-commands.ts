/** `module ls` and `node ls`. */
import type { Command } from "commander";
import type { ClusterSnapshot, NodeView } from "#model/contract/status/snapshot.ts";
import { HEALTH_STYLES, healthLabel } from "#model/states/module-health.ts";
import type { Session } from "../shared/session.ts";
import { plain, table, toned } from "../shared/terminal.ts";

const moduleTable = ({ modules }: ClusterSnapshot): string =>
  table(
    ["MODULE", "MODE", "HEALTH", "NODES", "VERSION"],
    modules.map((module) => {
      const { mode, nodes, version } = module.configuration;
      const health = toned(HEALTH_STYLES[module.health].tone, healthLabel(module));
      return [module.id, mode, health, nodes.join(","), `${version}`];
    }),
  );

function nodeState({ enrolled, silent }: NodeView): string {
  if (!enrolled) return toned("warning", "not joined");
  return silent ? toned("error", "not reporting") : toned("success", "reporting");
}

const nodeTable = ({ nodes, modules }: ClusterSnapshot): string =>
  table(
    ["NODE", "STATE", "ADDRESSES", "RELEASE", "MODULES"],
    nodes.map((node) => [
      node.id,
      nodeState(node),
      plain(Object.values(node.addresses).join(",")),
      plain(node.agentVersion ?? ""),
      modules
        .flatMap(({ id, configuration }) => (configuration.nodes.includes(node.id) ? id : []))
        .join(","),
    ]),
  );

const TABLES = { modules: moduleTable, nodes: nodeTable };

export function addListCommand(parent: Command, session: Session, kind: keyof typeof TABLES): void {
  parent
    .command("ls")
    .description(`list the cluster's ${kind}`)
    .option("-q, --quiet", "print only the names")
    .action(async ({ quiet }: { quiet?: boolean }) => {
      const { terminal } = session;
      const snapshot = await session.api().snapshot();
      if (session.json) terminal.out(JSON.stringify(snapshot[kind]));
      else if (quiet) for (const { id } of snapshot[kind]) terminal.out(id);
      else terminal.out(snapshot[kind].length === 0 ? `No ${kind}.` : TABLES[kind](snapshot));
    });
}
