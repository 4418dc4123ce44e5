/** The files that run.sh reads to boot a machine without Mirrorfarm. They fix its network as it is now. */
import { shellWord } from "../../shared/shell-word.ts";
import { type BootFacts, bootCommand, DEVICES, LOOP_DEVICES } from "../boot-plan.ts";
import type { MachineSpec } from "../machine-spec.ts";
import {
  type Chain,
  FIREWALLD,
  firewalldFiles,
  type Hook,
  LINKS,
  legacyExceptions,
  nftExceptions,
} from "../network/firewall-exceptions.ts";
import {
  connectCommands,
  machineCommands,
  nodeLinkCommands,
  nodeRouteCommands,
  routerCommands,
  routerSettings,
} from "../network/link-commands.ts";
import {
  hostRoute,
  isForwardedByNode,
  isVersion6,
  type NetworkPlan,
  OPEN_GROUP,
  resolverText,
  TO_LAN,
  TO_MACHINE,
} from "../network/network-plan.ts";
import { type Forwarding, nodeRules, noRouting } from "../network/node-rules.ts";
import { type FormerPorts, formerPortRules, routerRules } from "../network/router-rules.ts";
import { linesText, table, when } from "../network/rule-text.ts";
import { standaloneOf } from "./standalone-unit.ts";

/** The machine's network while the module was installed. `interfaceName` is the node's. */
export type LastNetwork = {
  readonly plan: NetworkPlan;
  readonly interfaceName: string;
  readonly formerPorts: FormerPorts;
};

export type StandaloneFacts = LastNetwork &
  Pick<BootFacts, "hasKernelModules" | "ownsKernel"> & {
    /** Differs from the module's link, which the agent deletes. */
    readonly link: string;
    /** The node's resolv.conf. */
    readonly resolvers: string;
    /** What would not forward without a machine. */
    readonly forwarding: Forwarding;
    /** Those of the node's firewall that the machine's packets must pass. */
    readonly chains: readonly Chain[];
    readonly legacyHooks: readonly Hook[];
  };

const namespacesOf = (name: string): Record<"router" | "machine", string> => ({
  router: `/run/netns/${name}.router`,
  machine: `/run/netns/${name}`,
});

const list = (words: readonly (string | number)[]): string =>
  `(${words.map((word) => shellWord(`${word}`)).join(" ")})`;

function settingsText(spec: MachineSpec, facts: StandaloneFacts, plan: NetworkPlan): string {
  const { name, run } = standaloneOf(spec.moduleId);
  const { router, machine } = namespacesOf(name);
  const isForwarded = isForwardedByNode(plan);
  // A cloud's network answers for every address.
  const isProbed = (facts.plan.lan ?? facts.plan.answersOn) !== null;
  const paths = { root: `${run}/root`, network: machine, shared: `${run}/shared` };
  const command = bootCommand({ ...facts, ...paths, devices: [] })
    .map((word) => (word === "systemd-nspawn" ? `${word} "$@"` : shellWord(word)))
    .join(" \\\n    ");
  const settings = Object.entries(routerSettings(plan)).map((pair) => pair.join("="));
  return `# The settings of run.sh.
name=${name}
image=${shellWord(spec.image)}
run=${run}
devices=${list(DEVICES)}
loop_devices=${LOOP_DEVICES}

# The host's interface, and its link to the router.
interface=${shellWord(facts.interfaceName)}
link=${plan.link}
# The network namespaces.
router=${router}
machine=${machine}
router_links=${list([...(plan.lan === null ? [] : [TO_LAN]), TO_MACHINE])}
router_settings=${list(settings)}
# The machine does not start while another host answers for one of these addresses.
exclusive=${list(isProbed ? spec.virtualAddresses : [])}
# The host has these addresses, and routes them to the machine.
routed=${list(plan.lan === null ? spec.virtualAddresses.map(hostRoute) : [])}
forwarding=${list(isForwarded ? [...facts.forwarding.interfaces, plan.link] : [])}
forwards_ipv6=${plan.lan === null && spec.virtualAddresses.some(isVersion6)}
udp_ports=${list(isForwarded ? plan.udpPorts : [])}

boot_machine() {
  exec env ${command}
}
`;
}

function hostRules(name: string, plan: NetworkPlan, forwarding: Forwarding): string {
  const replaced = (one: string): string => `add table inet ${one}\ndelete table inet ${one}`;
  const none = { interfaces: [], isVersion6: false };
  const guard = `${name}.guard`;
  return linesText(
    replaced(name),
    nodeRules(name, plan, { state: "ALONE", nodeAddresses: [], forwarding: none }),
    when(
      isForwardedByNode(plan),
      "# Forwarding stays on after a stop, so this table stays too. It keeps the host from being a router.",
      replaced(guard),
      table(`inet ${guard}`, noRouting(forwarding)),
    ),
  );
}

const firewallText = ({ chains, legacyHooks }: StandaloneFacts): string =>
  linesText(
    "# Lets the machine's packets pass the host's firewall. The machine has a firewall of its own.",
    chains
      .filter((chain) => chain.table !== FIREWALLD && nftExceptions(chain).length > 0)
      .map((chain) => {
        const listing = shellWord(`list chain ${chain.family} ${chain.table} ${chain.name}`);
        const rules = shellWord(nftExceptions(chain).join("; "));
        return `nft --terse ${listing} | grep -qF '"${LINKS}"' ||\n  nft ${rules}`;
      }),
    legacyHooks
      .flatMap(legacyExceptions)
      .map((rule) => `iptables-legacy -w -C ${rule} 2> /dev/null || iptables-legacy -w -I ${rule}`),
  );

const indented = (rules: string): string => {
  let depth = 0;
  return rules.replace(/^.+$/gmu, (line) => {
    if (line === "}") depth -= 1;
    const text = "  ".repeat(depth) + line;
    if (line.endsWith("{")) depth += 1;
    return text;
  });
};

/** By absolute path. */
export function standaloneFiles(spec: MachineSpec, facts: StandaloneFacts): Record<string, string> {
  const { name, folder } = standaloneOf(spec.moduleId);
  const { router, machine } = namespacesOf(name);
  // No agent renews a lease, and no other node keeps a tunnel.
  const plan = { ...facts.plan, link: facts.link, lease: null, answersOn: null, tunnel: null };
  const network = {
    "host.ip": nodeLinkCommands(plan, router),
    "host-routes.ip": nodeRouteCommands(plan),
    "host.nft": indented(hostRules(name, plan, facts.forwarding)),
    "firewall.sh": firewallText(facts),
    "router.ip": linesText(
      routerCommands(plan),
      connectCommands(plan, machine),
      `link set dev ${TO_MACHINE} group ${OPEN_GROUP}`,
    ),
    "router.nft": indented(linesText(routerRules(plan), formerPortRules(facts.formerPorts))),
    "machine.ip": machineCommands(plan),
  };
  return {
    [`${folder}/settings.sh`]: settingsText(spec, facts, plan),
    [`${folder}/boot/resolv.conf`]: resolverText(plan, facts.resolvers),
    ...Object.fromEntries(
      Object.entries(network).map(([file, text]) => [`${folder}/network/${file}`, `${text}\n`]),
    ),
    ...(facts.chains.some((chain) => chain.table === FIREWALLD) &&
      firewalldFiles(plan.link, plan.link)),
  };
}
