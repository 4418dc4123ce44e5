import type { Command } from "commander";
import {
  MachineRule,
  type NodeMachines,
  RULE_PARTS,
  ruleText,
} from "#model/contract/access/attested-join.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { confirmDanger } from "../shared/confirm.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { collectAddress } from "../shared/options.ts";
import type { Session } from "../shared/session.ts";
import { joinLine } from "./join-line.ts";

type AllowOptions = Readonly<Record<MachineRule["cloud"], readonly MachineRule[]>> & {
  readonly nobody?: boolean;
  readonly replaces?: boolean;
};

type RevokeOptions = {
  readonly yes?: boolean;
  readonly confirm?: string;
  readonly address: Readonly<Record<string, string>>;
};

export function addKeyCommands(node: Command, session: Session): void {
  const command = (name: string, description: string): Command =>
    node
      .command(`${name} <node>`)
      .description(description)
      .option("-y, --yes", "skip the confirmation prompt (requires --confirm)")
      .option("--confirm <node>", "node name, to confirm without a prompt");
  const confirmed = async (
    name: string,
    { yes = false, confirm }: RevokeOptions,
  ): Promise<void> => {
    if (!session.json) session.terminal.err(`# ${mayStillServe(name)}`);
    await confirmDanger(session.terminal, name, revocationWarning(name), {
      yes,
      confirm: confirm ?? null,
    });
  };
  command("revoke", "revoke a node's key immediately, for a compromised or retired machine").action(
    async (name: string, options: RevokeOptions) => {
      await confirmed(name, options);
      await session.api().call(nodeApi.revoke, { n: name, body: { confirm: name } });
      const text = `revoked the key of ${name}; to add a replacement, run mirrorfarm node replace ${name}`;
      session.terminal.out(session.json ? JSON.stringify({ revoked: name }) : text);
    },
  );
  command("replace", "replace a node's machine with a new one, which may take over its data disk")
    .option(
      "--address <network=address>",
      "the new machine's IP address, if different (repeatable)",
      collectAddress,
      {},
    )
    .action(async (name: string, options: RevokeOptions) => {
      await confirmed(name, options);
      const { address: addresses } = options;
      const isMoved = Object.keys(addresses).length > 0;
      const created = await session.api().call(nodeApi.replace, {
        n: name,
        body: { ...(isMoved ? { addresses } : {}), confirm: name },
      });
      session.terminal.out(session.json ? JSON.stringify(created) : created.token);
      session.terminal.err(`# Run on the new machine:\n${await joinLine(session.api(), created)}`);
    });
}

const mayStillServe = (name: string): string =>
  `If ${name} is a primary without a secondary, it may still be serving, even if it is unreachable. Its machine must be powered off before another one serves.`;

const revocationWarning = (name: string): readonly string[] => [
  `This permanently revokes the current machine of ${name}: the control plane and other nodes reject it.`,
  "Its services stop when it reaches one of them, and fail over only if another node is in sync.",
  "Data stored only on this machine is lost to the cluster, unless its replacement gets the data disk.",
];

export function addVmCommands(node: Command, session: Session): void {
  const show = ({ machines, replaces }: NodeMachines): void => {
    const lines = machines.map((rule) => `${rule.cloud} ${ruleText(rule)}`);
    if (replaces === true)
      lines.push("a matching instance automatically replaces an unreachable one");
    const text = lines.length === 0 ? "none: this node requires a join token" : lines.join("\n");
    session.terminal.out(session.json ? JSON.stringify({ machines, replaces }) : text);
  };
  node
    .command("allow <node>")
    .description(
      "set the cloud instances allowed to join as this node without a token (replaces the list)",
    )
    .option(
      "--aws <account/role[/instance]>",
      "EC2 instances with this IAM role",
      collect("aws"),
      [],
    )
    .option("--azure <subscription/vmId>", "an Azure virtual machine", collect("azure"), [])
    .option("--gcp <project/zone/name[/id]>", "a Compute Engine instance", collect("gcp"), [])
    .option("--replaces", "let a matching instance automatically replace an unreachable one")
    .option("--nobody", "clear the list and require a join token")
    .action(async (name: string, { aws, azure, gcp, nobody, replaces }: AllowOptions) => {
      const machines = [...aws, ...azure, ...gcp];
      if ((machines.length === 0) !== (nobody === true)) {
        throw new CliError(
          EXIT.usage,
          "specify either instances (--aws, --azure, --gcp) or --nobody, but not both",
        );
      }
      const request = replaces === true ? { machines, replaces } : { machines };
      show(await session.api().call(nodeApi.allowMachines, { n: name, body: request }));
    });
  node
    .command("machines <node>")
    .description("list the cloud instances allowed to join as this node without a token")
    .action(async (name: string) =>
      show(await session.api().call(nodeApi.getMachines, { n: name })),
    );
}

const collect =
  (cloud: MachineRule["cloud"]) =>
  (text: string, before: readonly MachineRule[]): readonly MachineRule[] => {
    const values = text.split("/");
    const parts = RULE_PARTS[cloud];
    const named = values.map((value, index) => [parts[index] ?? "unknown", value] as const);
    const rule = MachineRule.safeParse({ cloud, ...Object.fromEntries(named) });
    if (rule.success) return [...before, rule.data];
    const field = rule.error.issues[0]?.path.join(".") || "fields";
    throw new CliError(
      EXIT.usage,
      `--${cloud} "${text}": missing or invalid ${field}; see mirrorfarm node allow --help for the format`,
    );
  };
