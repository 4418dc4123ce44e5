import type { PlannedMachine } from "../../contract/protect/machine.ts";
import type { ProtectionPlan } from "../../contract/protect/protect.ts";
import {
  listLine,
  type PlanLine,
  type PlanText,
  type Sections,
  syncModeOf,
} from "../../protect/plan-lines.ts";
import { bytesText } from "../../shared/quantity-text.ts";
import { NODE_OPTION } from "../ssh-gate.ts";

export const machineText = (plan: ProtectionPlan, machine: PlannedMachine): PlanText => ({
  sections: () => machineSections(plan, machine),
  consequences: () => [
    `The files are copied while the services run. Then the services restart once, in the machine.`,
    `The originals stay on ${plan.primary}, and no longer start there.`,
  ],
});

function networkLines(
  { primary, values }: ProtectionPlan,
  { delivery = "inboundOnly" }: PlannedMachine,
): [string, string][] {
  const { vip, vip6, address = "", interface: name } = values;
  const former = address.replace(/\/.*/u, "");
  const fromNode = "the serving node's address";
  const seen = {
    direct: `${vip}`,
    arp: `${vip}`,
    cloud: `${vip} in private networks; the internet and the metadata service see ${fromNode}, as the cloud translates it`,
    inboundOnly: `${fromNode}, or the public address into which the cloud translates it`,
  };
  const link =
    delivery === "direct"
      ? "a host on the nodes' network, with broadcasts"
      : "routed by the serving node";
  return [
    ["addresses", `${[vip, vip6, former].filter(Boolean).join(", ")} on ${name}; ${link}`],
    ["peers see", seen[delivery]],
    [
      "old address",
      `${former} leads into the machine while ${primary} is up, except for the node's own ports`,
    ],
  ];
}

function machineSections(plan: ProtectionPlan, machine: PlannedMachine): Sections {
  const { primary, standby, values } = plan;
  const { disks, freeBytes, install } = machine;
  const line = (subject: string, detail: string): PlanLine => ({ subject, detail, evidence: [] });
  const ports = (reach: string): string[] =>
    plan.ports
      .filter((one) => one.reach === reach)
      .map(
        ({ protocol, port }) =>
          `${protocol.toUpperCase()} ${port}${`${port}` === values["ssh_port"] ? " (SSH)" : ""}`,
      );
  return {
    "Moves into the machine": [
      ...listLine(
        "units",
        plan.units.map(({ unit }) => unit),
      ),
      ...listLine("newly enabled", machine.enabled, " (running, but no boot would start them)"),
      line("files", `${bytesText(machine.usedBytes)} from ${disks.join(", ")}`),
      ...listLine("ports", ports("all")),
      ...listLine("loopback ports", ports("loopback")),
      line(
        "identity",
        `host name ${plan.hostname.value}, and a new MAC address that then never changes`,
      ),
    ],
    "The machine's network": networkLines(plan, machine).map(([subject, detail]) =>
      line(subject, detail),
    ),
    [`Stays with ${primary}`]: [
      ...listLine(
        "units",
        machine.staying.filter((unit) => !unit.startsWith("mirrorfarm-")),
      ),
      line(
        "files",
        [
          "Mirrorfarm's state and keys, the journal, swap",
          ...plan.omitted.map(({ path }) => path),
        ].join(", "),
      ),
      line("on both", "systemd, D-Bus, SSH, syslog, the firewall, package and log maintenance"),
      line("logins", "follow the machine's passwords, keys, groups and sudo rules"),
      line("uploads", "refused over SSH at the old address, as are remote commands"),
      line("node login", `ssh as before; for a command or a file, add ${NODE_OPTION}`),
    ],
    "The machine's disk": [
      line("size", `${bytesText(machine.sizeBytes)}, reserved on both nodes in ${machine.data}`),
      line(
        "free now",
        `${bytesText(freeBytes.primary)} on ${primary}, ${bytesText(freeBytes.standby)} on ${standby}`,
      ),
      ...listLine("replication mode", [syncModeOf(plan) ?? []].flat()),
    ],
    "Packages to install": [
      ...listLine(primary, install.primary),
      ...listLine(standby, install.standby),
    ],
  };
}
