import { isIP } from "node:net";
import { type Command, Option } from "commander";
import type { TokenAnswer } from "#model/contract/access/enrolment.ts";
import { type ClusterNode, TimerProfile } from "#model/contract/cluster/configuration.ts";
import { Address, NodeName } from "#model/contract/common.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { decodeModuleText } from "#model/module-file/decode-module-text.ts";
import { clusterHealthLabel } from "#model/states/module-health.ts";
import { tieBreakerText } from "#model/states/tie-breaker.ts";
import { remainingAddresses } from "../cloud/address/remaining-address.ts";
import { addProjectCommands } from "../cloud/operate/commands.ts";
import {
  CLOUD_ONLY,
  type CloudOptions,
  type RegisterOptions,
  withCloudOptions,
  withTimeout,
} from "../cloud/options.ts";
import { joinLine } from "../node/join-line.ts";
import type { Api } from "../shared/api.ts";
import { confirmDanger } from "../shared/confirm.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { readInputFile } from "../shared/read-input-file.ts";
import type { Session } from "../shared/session.ts";
import { plain, table } from "../shared/terminal.ts";
import { addTieBreakerCommand } from "./tie-breaker-command.ts";
import { addTimersCommand } from "./timers-command.ts";
import { addWindowCommand } from "./window-command.ts";

type ConfirmOptions = { readonly yes?: boolean; readonly confirm?: string };

export function addClusterCommands(program: Command, session: Session): void {
  const cluster = program.command("cluster").description("create, inspect and delete clusters");
  const confirmable = (usage: string): Command =>
    cluster
      .command(usage)
      .option("-y, --yes", "skip the confirmation prompt (requires --confirm)")
      .option("--confirm <name>", "cluster name, to confirm without a prompt");
  withCloudOptions(cluster.command("create"))
    .description("create a cluster and print a join line for each node, or create its VMs too")
    .argument("<name>", "cluster name")
    .argument("[node...]", "NAME=ADDRESS, such as node1=10.0.0.11")
    .addOption(
      new Option("--timers <profile>", "failure detection speed").choices(TimerProfile.options),
    )
    .action((name: string, nodes: string[], options: CloudOptions) =>
      create(session, name, nodes, options),
    );
  withTimeout(cluster.command("register"))
    .description("register a stack's clusters, admit their nodes and start their modules")
    .argument(
      "<outputs>",
      "JSON file with the CDK's or Terraform's outputs, or - for standard input",
    )
    .option(
      "--directory <path>",
      "the cluster's project, with its modules and CA (default: mirrorfarm-NAME)",
    )
    .action(async (file: string, options: RegisterOptions) =>
      (await import("../cloud/register-cluster.ts")).registerFile(session, file, options),
    );
  addProjectCommands(cluster, session);
  cluster
    .command("ls")
    .description("list the clusters and their health")
    .action(() => list(session));
  cluster
    .command("show [name]")
    .description("show a cluster's settings and nodes")
    .option("--xml", "print the networks and nodes as cluster.xml")
    .action((name: string | undefined, { xml = false }: { xml?: boolean }) =>
      show(session, name, xml),
    );
  addTimersCommand(cluster, session);
  addTieBreakerCommand(cluster, session);
  addWindowCommand(cluster, session);
  confirmable("import <name> <file>")
    .description("create a cluster from cluster.xml, or replace its networks and nodes")
    .action((name: string, file: string, options: ConfirmOptions) =>
      importXml(session, name, file, options),
    );
  confirmable("delete <name>")
    .description("delete a cluster that has no modules; data stays on the nodes")
    .action((name: string, options: ConfirmOptions) => remove(session, name, options));
}

const exists = async (api: Api, name: string): Promise<boolean> =>
  (await api.call(clusterApi.list)).clusters.some(({ id }) => id === name);

function parseNodes(words: readonly string[]): ClusterNode[] {
  const addresses = new Set<string>();
  return words
    .flatMap((word) => word.split(","))
    .filter((text) => text !== "")
    .map((text) => {
      const [, id = "", address = ""] = /^([^=]*)=(.*)$/.exec(text) ?? [];
      const isMalformedIp = /^[\d.]+$|:/.test(address) && isIP(address) === 0;
      if (!NodeName.safeParse(id).success || !Address.safeParse(address).success || isMalformedIp) {
        throw new CliError(
          EXIT.usage,
          `invalid node "${text}": expected NAME=ADDRESS, such as node1=10.0.0.11`,
          "names use lowercase letters, digits and hyphens; addresses have no port or prefix length",
        );
      }
      if (addresses.has(address)) {
        throw new CliError(EXIT.usage, `duplicate address ${address}: give each node its own`);
      }
      addresses.add(address);
      return { id, addresses: { default: address } };
    });
}

async function create(
  session: Session,
  name: string,
  words: readonly string[],
  options: CloudOptions,
): Promise<void> {
  const { timers, cloud } = options;
  if (cloud !== undefined) {
    if (words.length > 0)
      throw new CliError(EXIT.usage, "--cloud creates the nodes: omit NAME=ADDRESS");
    return (await import("../cloud/create-cluster.ts")).createInCloud(session, name, options);
  }
  if (CLOUD_ONLY.some((option) => option in options)) {
    throw new CliError(EXIT.usage, "these options need --cloud aws, azure or gcp");
  }
  const nodes = parseNodes(words);
  const api = session.api(name);
  if (await exists(api, name)) {
    throw new CliError(
      EXIT.conflict,
      `cluster ${name} already exists`,
      `for a new join line, run mirrorfarm --cluster ${name} token create NODE`,
    );
  }
  await api.call(clusterApi.configure, { c: name, body: { nodes, timers, seenVersion: 0 } });
  session.terminal.err(`cluster ${name} created`);
  await printJoinLines(session, api);
}

async function importXml(
  session: Session,
  name: string,
  file: string,
  options: ConfirmOptions,
): Promise<void> {
  const xml = decodeModuleText(await readInputFile(file));
  if (xml === null)
    throw new CliError(EXIT.usage, `${file} has an unknown text encoding`, "save it as UTF-8");
  const api = session.api(name);
  if (await exists(api, name)) {
    await confirm(
      session,
      name,
      `This replaces the networks and nodes of cluster ${name}.`,
      options,
    );
  }
  await api.call(clusterApi.importXml, { c: name, body: { xml } });
  session.terminal.err(
    `imported the networks and nodes of cluster ${name}; ports and timings are not imported`,
  );
  await printJoinLines(session, api);
}

async function printJoinLines({ terminal, json }: Session, api: Api): Promise<void> {
  const { cluster, nodes } = await api.snapshot();
  const tokens: TokenAnswer[] = [];
  for (const { id } of nodes.filter(({ enrolled }) => !enrolled)) {
    const token = await api.call(nodeApi.createToken, { body: { node: id } });
    tokens.push(token);
    if (!json) terminal.out(`\n# Run on ${id} within 24 hours:\n${await joinLine(api, token)}`);
  }
  if (json) terminal.out(JSON.stringify({ settings: cluster.settings, tokens }));
}

async function list(session: Session): Promise<void> {
  const { clusters } = await session.api().call(clusterApi.list);
  const rows = clusters.map(({ id, health, modules, nodes, nodesSilent, why }) => [
    id,
    clusterHealthLabel({ health, modules }),
    `${nodes - nodesSilent}/${nodes}`,
    plain(why),
  ]);
  session.terminal.out(
    session.json
      ? JSON.stringify({ clusters })
      : table(["CLUSTER", "HEALTH", "NODES", "DETAIL"], rows),
  );
}

async function show(session: Session, name: string | undefined, asXml: boolean): Promise<void> {
  const { terminal, json } = session;
  const api = session.api(name);
  if (asXml) {
    const { xml } = await api.call(clusterApi.exportXml);
    return terminal.out(json ? JSON.stringify({ xml }) : xml.trimEnd());
  }
  const snapshot = await api.snapshot();
  const { settings } = snapshot.cluster;
  const modules = snapshot.modules.map(({ id }) => id);
  if (json) return terminal.out(JSON.stringify({ settings, nodes: snapshot.nodes, modules }));
  const rows = snapshot.nodes.map(({ id, enrolled, silent, agentVersion, addresses }) => [
    id,
    enrolled ? (silent ? "not reporting" : "reporting") : "not joined",
    plain(agentVersion ?? "-"),
    plain(
      Object.entries(addresses)
        .map((pair) => pair.join("="))
        .join(" "),
    ),
  ]);
  terminal.out(
    [
      `Cluster: ${settings.id}`,
      `Timers: ${settings.timers}`,
      `Tie-breaker: ${tieBreakerText(settings)}`,
      ...(settings.maintenanceWindow ? [`Maintenance window: ${settings.maintenanceWindow}`] : []),
      `Address driver: ${settings.addressDriver}`,
      `Modules: ${modules.join(", ") || "none"}`,
      "",
      table(["NODE", "STATE", "AGENT", "ADDRESSES"], rows),
    ].join("\n"),
  );
}

const confirm = (
  { terminal }: Session,
  name: string,
  consequence: string,
  options: ConfirmOptions,
) =>
  confirmDanger(terminal, name, [consequence], {
    yes: options.yes ?? false,
    confirm: options.confirm ?? null,
  });

async function remove(session: Session, name: string, options: ConfirmOptions): Promise<void> {
  const api = session.api(name);
  const { nodes, cluster } = await api.snapshot();
  const addresses = remainingAddresses(cluster.settings);
  for (const line of addresses) session.terminal.err(line);
  if (addresses.length > 0)
    session.terminal.err(
      "Keep the project's directory until then: its copy is deleted with the cluster.",
    );
  await confirm(
    session,
    name,
    `This deletes cluster ${name} and revokes its ${nodes.length} node(s). Data stays on their disks. Users and API keys lose their roles in it. Its events pass to a new cluster of the same name.`,
    options,
  );
  await api.call(clusterApi.remove, { c: name });
  session.terminal.out(
    session.json ? JSON.stringify({ deleted: name }) : `cluster ${name} deleted`,
  );
}
