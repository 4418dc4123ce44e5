/** Faults in services on other machines: the control plane, DNS, a proxy, cloud metadata and a backup target. */
import { fileURLToPath } from "node:url";
import { appendOnlyTarget, serveOnClient } from "../../../site/backups.ts";
import type { Site } from "../../../site/site.ts";
import { eventually } from "../../../site/use-site.ts";
import { MODULE } from "./application.ts";
import { type DependencyFault, EVENTS, type Setting, type TestCase } from "./dependency-fault.ts";
import { agentSetting, restartAgents } from "./settings.ts";

const CONTROL = "10.77.0.10";
const CLIENT = "10.77.0.20";
const NODE_FILE = "/var/lib/mirrorfarm/node.json";

async function startServices(site: Site): Promise<void> {
  const { machines, network } = site.lab;
  const records = machines.map(({ name }) => `${name}.test=${network.address(name)}`);
  const program = fileURLToPath(new URL("services-main.ts", import.meta.url));
  await serveOnClient(site, 3128, [process.execPath, program, CLIENT, ...records]);
  await site.onNodes(`echo nameserver ${CLIENT} >/etc/resolv.conf; sync -f /srv`);
}

const withServices = ({ apply, revert }: Setting): Setting => ({
  apply: (site) => startServices(site).then(() => apply(site)),
  revert,
});

async function setNodeAddresses(site: Site, addressOf: (node: string) => string): Promise<void> {
  const nodes = site.nodes.map(({ name }) => `<node name="${name}" addr="${addressOf(name)}"/>`);
  const xml = `<cluster><lans><lan name="default">${nodes.join("")}</lan></lans></cluster>`;
  site.write("control", "/srv/cluster.xml", xml);
  await site.cli("cluster import prod /srv/cluster.xml --yes --confirm prod");
}

/** The nodes address the control plane and each other by DNS name. */
const DNS_NAMES = withServices({
  async apply(site) {
    await setNodeAddresses(site, (node) => `${node}.test`);
    await restartAgents(site, `sed -i s/${CONTROL}/control.test/ ${NODE_FILE}`);
  },
  async revert(site) {
    await setNodeAddresses(site, (node) => site.lab.network.address(node));
    await restartAgents(site, `sed -i s/control.test/${CONTROL}/ ${NODE_FILE}`);
  },
});
const PROXY = withServices(agentSetting("echo HTTPS_PROXY=client.test:3128 >>"));
const SILENT_METADATA = withServices(agentSetting(`sed -i 's|none|aws=http://${CLIENT}:8169|'`));
const BACKUPS: Setting = {
  async apply(site) {
    await site.on("client", "mkdir -p /srv/repositories; mount -t tmpfs -o size=8m tmpfs $_");
    const target = `${await appendOnlyTarget(site)}/${MODULE}`;
    await site.cli(`backup enable ${MODULE} --to ${target} --append-only --every 10s`);
    await eventually(() => site.cli("status")).toContain(`${MODULE}: Current`);
  },
  revert: (site) => site.cli(`backup disable ${MODULE} --yes --confirm ${MODULE}`),
};

type FaultSteps = Pick<DependencyFault, "inject" | "repair">;

const onClient = (inject: string, repair: string): FaultSteps => ({
  inject: ({ site }) => site.on("client", inject),
  repair: ({ site }) => site.on("client", repair),
});

const firewall = (rule: string): FaultSteps =>
  onClient(
    `nft 'table ip fault { chain in { type filter hook input priority 0; ${rule}; }; }'`,
    "nft delete table ip fault",
  );

export const controlPlane = ({ site }: Pick<TestCase, "site">, verb: string): Promise<string> =>
  site.on("control", `systemctl reset-failed; systemctl ${verb} mirrorfarm-server`);

/** Also restarts the control plane, because open connections would need no DNS lookup. */
const dnsFault = ({ inject, repair }: FaultSteps): FaultSteps => ({
  inject: (testCase) => inject(testCase).then(() => controlPlane(testCase, "restart")),
  repair,
});

/** A node that loses both other voters has no quorum. */
const WITHOUT_WITNESS = {
  isMessageLocal: true,
  waitsForRepair: ["secondary lost", "primary lost"],
} as const;

export const NETWORK_FAULTS: readonly DependencyFault[] = [
  {
    name: "control plane down",
    inject: (testCase) => controlPlane(testCase, "stop"),
    repair: (testCase) => controlPlane(testCase, "start"),
    statusMessage: /control plane is unreachable.*ECONNREFUSED/,
    ...WITHOUT_WITNESS,
  },
  {
    name: "control plane down after the secondary",
    async inject(testCase) {
      await testCase.site.powerOff(testCase.peer);
      await testCase.site.module(MODULE).waitForStates({ [testCase.node]: "ALONE" });
      await controlPlane(testCase, "stop");
    },
    repair: (testCase) => controlPlane(testCase, "start"),
    statusMessage: /control plane is unreachable.*ECONNREFUSED/,
    isMessageLocal: true,
    events: ["secondary lost", "agent reloaded"],
    releaseEvents: ["agent reloaded"],
  },
  {
    name: "DNS silent",
    setting: DNS_NAMES,
    ...dnsFault(firewall("udp dport 53 drop")),
    statusMessage: /cannot resolve .*\.test/,
    events: [...EVENTS, "secondary rebooted"],
    releaseEvents: ["agent reloaded", "secondary rebooted"],
    coreEvent: "primary lost",
  },
  {
    name: "DNS without the names",
    setting: DNS_NAMES,
    ...dnsFault(onClient("touch /srv/no-names", "rm /srv/no-names")),
    statusMessage: /cannot resolve .*\.test/,
  },
  {
    name: "DNS silent for the proxy's name",
    setting: PROXY,
    ...dnsFault(firewall("udp dport 53 drop")),
    statusMessage: /cannot resolve client\.test/,
    events: ["primary lost"],
  },
  {
    name: "proxy dead",
    setting: PROXY,
    ...firewall("tcp dport 3128 reject with tcp reset"),
    statusMessage: /proxy client\.test:3128/,
    ...WITHOUT_WITNESS,
  },
  {
    name: "proxy silent",
    setting: PROXY,
    ...firewall("tcp dport 3128 drop"),
    statusMessage: /proxy client\.test:3128/,
    ...WITHOUT_WITNESS,
  },
  {
    name: "metadata service silent",
    setting: SILENT_METADATA,
    ...firewall("tcp dport 8169 drop"),
    statusMessage: null,
  },
  {
    name: "backup target full",
    setting: BACKUPS,
    ...onClient("! head -c 9M /dev/zero >/srv/repositories/filler", "rm /srv/repositories/filler"),
    statusMessage: /app: (Failed|Late)/,
  },
  {
    name: "backup target hanging",
    setting: BACKUPS,
    ...firewall("tcp dport 8000 drop"),
    statusMessage: /app: (Failed|Late)/,
  },
];
