/** The order of the commands in `--help`, and their examples. */
import type { Command } from "commander";

const GROUPS: Readonly<Record<string, string>> = {
  "Set up": "cluster join protect module node address apply export",
  Check: "status doctor rehearse drill availability",
  "Keep data safe": "backup replication",
  Update: "upgrade patch rollout job",
  Diagnose: "shell events logs failover checker snapshot",
  Alerts: "alert channel",
  Access: "login logout whoami user key token provider cert audit",
  "Scripts and shells": "api completion",
};

/** By command. Each continues `mirrorfarm COMMAND`. */
export const EXAMPLES: Readonly<Record<string, readonly string[]>> = {
  "cluster create": [
    "prod node1=10.0.0.11 node2=10.0.0.12",
    "shop --cloud aws --region eu-west-1 --template postgresql",
  ],
  protect: [
    "--machine --from 10.0.0.5",
    "--machine --node node1 --vip 10.0.0.50",
    "shop nginx --vip 10.0.0.50 --dry-run",
    "docker --vip 10.0.0.50 --sync disk",
  ],
  apply: ["fleet.yaml --dry-run", "fleet.yaml --cluster acme --yes", "fleet.yaml --rollout"],
  export: ["--output fleet.yaml --modules modules"],
  status: ["shop", "--watch", "--all --exit-code"],
  doctor: ["shop --verbose"],
  rehearse: ["shop", "shop --at 2h", "shop -- /opt/shop/migrate"],
  drill: ["shop"],
  upgrade: ["--dry-run", "--all --canary staging"],
  "rollout start": [
    "shop.safe --all --canary staging",
    "--name shop --set rehearsal=on --all --canary staging",
  ],
  "cluster window": ['"Sat,Sun 02:00-05:00 Europe/Berlin"', "none"],
  events: ["--since 1h --severity CE", "--module shop --follow"],
  logs: ["shop --node node2"],
  "module create": ["db --template postgresql --set vip=10.0.0.50 --data-from node1"],
  "module install": ["shop.safe --start --data-from node1"],
  "module set": ["shop rehearsal=on --restart"],
  shell: ["shop", "shop -- systemctl --failed"],
  "module grow": ["shop 40G"],
  "module switch": ["shop"],
  "module restart": ["shop"],
  "module sync": ["shop --dry-run"],
  "module move": ["shop --from node2 --to node3"],
  "module wait": ["shop --health Protected --timeout 5m"],
  "module path add": ["shop /var/lib/shop-uploads"],
  "module maintenance on": ['shop --for 2h --reason "new memory"'],
  "node drain": ["node1"],
  "node replace": ["node2"],
  "backup enable": ["shop --to s3://backups/shop"],
  "backup ls": ["shop"],
  "backup restore": ["shop --at 10m --dry-run"],
  "replication verify": ["shop"],
  "key create": ["laptop --role operator --for 90d"],
  completion: ["bash >~/.local/share/bash-completion/completions/mirrorfarm"],
};

function addExamples(command: Command, path: readonly string[]): void {
  const lines = EXAMPLES[path.join(" ")]?.map((rest) => `  mirrorfarm ${path.join(" ")} ${rest}`);
  if (lines !== undefined) command.addHelpText("after", `\nExamples:\n${lines.join("\n")}`);
  for (const child of command.commands) addExamples(child, [...path, child.name()]);
}

export function layOutHelp(program: Command): void {
  const groups = Object.entries(GROUPS).flatMap(([title, names]) =>
    names.split(" ").map((name) => ({ title, name })),
  );
  const rank = (command: Command): number =>
    groups.findIndex(({ name }) => name === command.name());
  for (const command of program.commands)
    command.helpGroup(`${groups[rank(command)]?.title ?? "Commands"}:`);
  // Commander lists groups and commands in the order of this array.
  Object.assign(program, { commands: program.commands.toSorted((a, b) => rank(a) - rank(b)) });
  program.commandsGroup("Scripts and shells:").helpCommand(true);
  addExamples(program, []);
}
