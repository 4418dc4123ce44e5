import { type Command, InvalidArgumentError } from "commander";
import { TokenRequest } from "#model/contract/access/enrolment.ts";
import { Address, Id, NodeName } from "#model/contract/common.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { addJoinCommand } from "../local/join-command.ts";
import { addNodeCheckCommand } from "../local/node-check.ts";
import { addSetIdsCommand } from "../local/set-ids-command.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { collectAddress, durationOption } from "../shared/options.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { addListCommand } from "../status/list-commands.ts";
import { joinLine } from "./join-line.ts";
import { addKeyCommands, addVmCommands } from "./vm-commands.ts";

function lifetimeOption(text: string): number {
  const ms = durationOption(text);
  if (TokenRequest.shape.expiresInMs.safeParse(ms).success) return ms;
  throw new InvalidArgumentError("Expected a duration between 1m and 7d.");
}

export function addNodeCommands(program: Command, session: Session): void {
  program
    .command("token")
    .description("manage join tokens")
    .command("create <node>")
    .description("create a join token for a node (shown only once)")
    .option(
      "--address <network=address>",
      "the node's IP address on a network (repeatable)",
      collectAddress,
      {},
    )
    .option("--expires <time>", "token lifetime (1m to 7d)", lifetimeOption)
    .action(async (node: string, options: TokenOptions) => {
      const { address: addresses, expires } = options;
      const created = await session.api().call(nodeApi.createToken, {
        body: {
          node,
          ...(Object.keys(addresses).length === 0 ? {} : { addresses }),
          ...(expires === undefined ? {} : { expiresInMs: expires }),
        },
      });
      session.terminal.out(session.json ? JSON.stringify(created) : created.token);
      session.terminal.err(`# Run on ${node}:\n${await joinLine(session.api(), created)}`);
    });
  addJoinCommand(program, session);
  const node = program.command("node").description("manage cluster nodes");
  addListCommand(node, session, "nodes");
  addVmCommands(node, session);
  addNodeCheckCommand(node, session);
  addSetIdsCommand(node, session);
  addKeyCommands(node, session);
  node
    .command("accept")
    .description("let a node continue with its data after its machine id has changed")
    .argument("<node=machine...>", "as printed by status; the previous machines must be off")
    .action((pairs: string[]) => acceptMachines(session, pairs));
  node
    .command("set-address")
    .description("change a node's IP address; the node keeps its key and data")
    .argument("<node>", "the node's name")
    .argument("<address...>", "NETWORK=ADDRESS, or just ADDRESS if the cluster has one network")
    .action((name: string, addresses: string[]) => setAddress(session, name, addresses));
}

async function acceptMachines(session: Session, pairs: readonly string[]): Promise<void> {
  const accepted = pairs.map((pair) => {
    const [, node = "", machine = ""] = /^(.*)=(.*)$/.exec(pair) ?? [];
    if (NodeName.safeParse(node).success && Id.safeParse(machine).success) return { node, machine };
    const remedy = "give NODE=MACHINE, as mirrorfarm status prints it";
    throw new CliError(EXIT.usage, plain(`invalid machine "${pair}"`), remedy);
  });
  for (const { node, machine } of accepted) {
    await session.api().call(nodeApi.accept, { n: node, body: { machine } });
    if (!session.json) session.terminal.out(`accepted machine ${machine} as ${node}`);
  }
  if (session.json) session.terminal.out(JSON.stringify({ accepted }));
}

async function setAddress(
  session: Session,
  node: string,
  values: readonly string[],
): Promise<void> {
  const api = session.api();
  const { networks } = (await api.snapshot()).cluster.settings;
  const changes = new Map<string, string>();
  for (const value of values) {
    const at = value.lastIndexOf("=");
    const network = at >= 0 ? value.slice(0, at) : networks.length === 1 ? networks[0] : undefined;
    const address = value.slice(at + 1);
    if (network === undefined || changes.has(network) || !Address.safeParse(address).success) {
      const remedy = `give one NETWORK=IP per network, without a prefix length; networks: ${networks.join(", ")}`;
      throw new CliError(EXIT.usage, plain(`cannot use address "${value}"`), plain(remedy));
    }
    changes.set(network, address);
  }
  const body = { addresses: Object.fromEntries(changes) };
  const { addresses } = await api.call(nodeApi.setAddresses, { n: node, body });
  const pairs = Object.entries(addresses).map((pair) => pair.join("="));
  const { terminal } = session;
  terminal.out(
    session.json ? JSON.stringify({ addresses }) : plain(`${node}: ${pairs.join(", ")}`),
  );
  terminal.err(
    `${node} will use the address once it is configured on the machine; check with mirrorfarm doctor`,
  );
}

type TokenOptions = {
  readonly address: Readonly<Record<string, string>>;
  readonly expires?: number;
};
