/** The unit that an uninstall leaves on a machine's last primary, and that needs no Mirrorfarm. */
import { type RemovalFacts, whyRetired } from "../../states/retirement.ts";
import { containerSettings, unitWord } from "../boot-plan.ts";
import type { MachineSpec } from "../machine-spec.ts";
import { withoutLength } from "../network/network-plan.ts";

export const UNIT_FOLDER = "/etc/systemd/system";
const PREFIX = "standalone-";
/** The unit's exceptions must follow the rules that these load. */
const FIREWALLS = "nftables netfilter-persistent iptables ufw firewalld docker"
  .split(" ")
  .map((name) => `${name}.service`);

/** The unit's name differs from the module's own, which it would otherwise override. */
export function standaloneOf(
  moduleId: string,
): Record<"name" | "unit" | "unitPath" | "folder" | "run", string> {
  const name = PREFIX + moduleId;
  return {
    name,
    unit: `${name}.service`,
    unitPath: `${UNIT_FOLDER}/${name}.service`,
    folder: `/etc/standalone/${moduleId}`,
    run: `/run/${name}`,
  };
}

/**
 * The witness's record names one node, so two never qualify. That node's own state must agree,
 * because it may have missed its promotion, or may know of a later one.
 */
export function getsStandaloneUnit(facts: RemovalFacts): boolean {
  const { durable, recorded } = facts;
  if (durable === null || recorded?.leavesUnit !== true) return false;
  const isPrimary = [recorded.primary, durable.primary].every((one) => one === durable.nodeId);
  return isPrimary && whyRetired(facts) === null;
}

const escaped = (path: string): string => path.replaceAll("%", "%%");
const imageLine = (image: string): string => `AssertPathExists=${escaped(image)}`;

export function standaloneUnitText(spec: MachineSpec): string {
  const script = `/bin/bash ${standaloneOf(spec.moduleId).folder}/run.sh`;
  return `[Unit]
Description=Machine ${spec.moduleId}
Wants=network-online.target
After=network-online.target ${FIREWALLS.join(" ")}
ReloadPropagatedFrom=${FIREWALLS.join(" ")}
RequiresMountsFor=${unitWord(spec.image)}
${imageLine(spec.image)}
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStartPre=${script} connect
ExecStart=unshare --mount --propagation=slave ${script} boot
ExecReload=${script} rules
ExecStopPost=${script} clean-up
${containerSettings(spec)}
[Install]
WantedBy=multi-user.target
`;
}

/** Drop-ins by absolute path, because a firewall's start or stop may delete all rules. */
export function firewallDropIns(moduleId: string): Record<string, string> {
  const { name, unit } = standaloneOf(moduleId);
  const reload = `-sh -c '! systemctl --quiet is-active ${unit} || systemctl --no-block reload ${unit}'`;
  const text = `# Restores the rules of the machine ${moduleId}.
[Service]
ExecStartPost=${reload}
ExecStopPost=${reload}
`;
  return Object.fromEntries(
    FIREWALLS.map((firewall) => [`${UNIT_FOLDER}/${firewall}.d/${name}.rules.conf`, text]),
  );
}

/** A drop-in for the services from which the machine came. Unlike their marker, it is not in /etc/mirrorfarm. */
export const originalServiceText = (moduleId: string): string =>
  `# This service has moved into the machine ${moduleId}, and its files on this host are old.
[Unit]
ConditionPathExists=!${UNIT_FOLDER}/multi-user.target.wants/${standaloneOf(moduleId).unit}
`;

/** The module from which the unit file `name` came, if `machine` has its name or its disk. */
export function conflictingModule(
  name: string,
  read: () => string,
  machine: Pick<MachineSpec, "moduleId" | "image">,
): string | null {
  if (!name.startsWith(PREFIX) || !name.endsWith(".service")) return null;
  const moduleId = name.slice(PREFIX.length, -".service".length);
  const lines = read().split("\n");
  const isGenerated = lines.some((line) => line.includes(`${standaloneOf(moduleId).folder}/`));
  const isSame = moduleId === machine.moduleId || lines.includes(imageLine(machine.image));
  return isGenerated && isSame ? moduleId : null;
}

/** The tunnel from the original node ends with the module. Null unless another node than `primary` has the address. */
export function formerAddressLoss(
  moduleId: string,
  formerAddress: string,
  primary: string,
  nodes: readonly { readonly id: string; readonly addresses: Readonly<Record<string, string>> }[],
): string | null {
  const address = withoutLength(formerAddress);
  const original = nodes.find(({ addresses }) => Object.values(addresses).includes(address));
  if (original === undefined || original.id === primary) return null;
  return `${address} will no longer lead to the machine, which stays on ${primary}. To keep that address, first make ${original.id} the primary: mirrorfarm module switch ${moduleId}`;
}
