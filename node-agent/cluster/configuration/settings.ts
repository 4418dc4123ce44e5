import { parseArgs } from "node:util";
import { Id } from "#model/contract/common.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { host as system } from "../../platform/host.ts";
import { type PlatformSetting, parsePlatform } from "../cloud-events/find-cloud.ts";

/** The agent's command line. All other settings come from its identity and the control plane. */
export type AgentSettings = {
  readonly stateDirectory: string;
  /** Listen addresses by network. The default is the node's address in the cluster's settings. */
  readonly bindAddresses: ReadonlyMap<string, string>;
  /** TCP port of the link between the agents; the same on every node. */
  readonly linkPort: number;
  /** UDP port of the heartbeats; the same on every node. */
  readonly heartbeatPort: number;
  /** UDP port of the farms' heartbeats; the same on every node. */
  readonly farmPort: number;
  /** The first TCP port for replication. Each mirror uses one port, counting up. */
  readonly replicationPort: number;
  /** Distinguishes this machine from a clone. Null: use the SMBIOS UUID. */
  readonly machineId: string | null;
  /** The source of the cloud's maintenance, reboot and eviction events. */
  readonly platform: PlatformSetting;
  /** null: no probe. */
  readonly probe: { readonly host: string; readonly port: number } | null;
  /** The probe listener also serves `/metrics`. */
  readonly hasMetrics: boolean;
  /** Set only by the guard: the previous agent is still running. */
  readonly isPreloaded: boolean;
  /** Set only by the playground: other agents, even a real one, may run on this machine. */
  readonly isPlayground: boolean;
};

/** The ports that a firewall between the nodes must let through; see docs/internals/architecture.md. */
export const DEFAULT_PORTS = {
  link: 7401,
  heartbeat: 7402,
  farm: 7403,
  replication: 7410,
  probe: 9010,
} as const;
/** The size of the port range that starts at `replicationPort`. */
export const REPLICATION_PORTS_MAX = 64;

export const AGENT_USAGE = `usage: mirrorfarm agent [options]

Runs this node's agent in the foreground. The service reads OPTIONS= in /etc/mirrorfarm/agent.conf.

  --state DIR               state directory (default: /var/lib/mirrorfarm)
  --bind NETWORK=ADDRESS    local address to listen on, behind NAT (repeatable)
  --machine ID              ID that differs on a cloned machine (default: the SMBIOS UUID)
  --platform KIND           source of maintenance events: auto (default), none, aws, azure or gcp;
                            KIND=URL selects another metadata service
  --probe ADDRESS:PORT|off  health checks of load balancers (default: 0.0.0.0:${DEFAULT_PORTS.probe})
  --no-metrics              do not serve Prometheus metrics at /metrics of the probe

Use the same ports on all nodes:
  --link-port N             TCP, between the agents (default: ${DEFAULT_PORTS.link})
  --heartbeat-port N        UDP, heartbeats of mirrors (default: ${DEFAULT_PORTS.heartbeat})
  --farm-port N             UDP, heartbeats of farms (default: ${DEFAULT_PORTS.farm})
  --replication-port N      TCP, the first of one port per mirror (default: ${DEFAULT_PORTS.replication})`;

export function readSettings(args: readonly string[]): Result<AgentSettings, string> {
  let values: ReturnType<typeof parse>["values"];
  try {
    ({ values } = parse(args));
  } catch (error) {
    return err(`${error instanceof Error ? error.message : String(error)}\n${AGENT_USAGE}`);
  }
  const names = ["link-port", "heartbeat-port", "farm-port", "replication-port"] as const;
  const [link, heartbeat, farm, replication] = names.map((name) => portOf(values[name]));
  const isInvalid = link === undefined || heartbeat === undefined || farm === undefined;
  if (isInvalid || replication === undefined) {
    const invalid = names
      .filter((name) => portOf(values[name]) === undefined)
      .map((name) => `"${values[name]}" in --${name}`);
    return err(`invalid port ${invalid.join(", ")}: use a number from 1 to 65535\n${AGENT_USAGE}`);
  }
  const bindAddresses = new Map<string, string>();
  for (const text of values.bind) {
    const [, network, address] = /^([^=]+)=(.+)$/.exec(text) ?? [];
    if (network === undefined || address === undefined) {
      return err(`invalid --bind ${text}: expected NETWORK=ADDRESS\n${AGENT_USAGE}`);
    }
    bindAddresses.set(network, address);
  }
  const machineId = values.machine ?? null;
  if (machineId !== null && !Id.safeParse(machineId).success) {
    return err(
      `invalid --machine ${machineId}: use 1 to 80 letters, ` +
        `digits, "_", ".", ":" or "-"\n${AGENT_USAGE}`,
    );
  }
  const [, host, port] = /^(.+):([0-9]+)$/.exec(values.probe) ?? [];
  if (values.probe !== "off" && (host === undefined || portOf(port ?? "") === undefined)) {
    return err(`invalid --probe ${values.probe}: expected ADDRESS:PORT or off\n${AGENT_USAGE}`);
  }
  const platform = parsePlatform(values.platform);
  if (platform === null) {
    return err(
      `invalid --platform ${values.platform}: use auto, none, aws, azure or gcp\n${AGENT_USAGE}`,
    );
  }
  return ok({
    stateDirectory: values.state,
    platform,
    machineId,
    bindAddresses,
    linkPort: link,
    heartbeatPort: heartbeat,
    farmPort: farm,
    replicationPort: replication,
    probe: host === undefined ? null : { host, port: Number(port) },
    hasMetrics: values["no-metrics"] !== true,
    isPreloaded: values.preload === true,
    isPlayground: values.playground === true,
  });
}

const parse = (args: readonly string[]) =>
  parseArgs({
    args: [...args],
    options: {
      state: { type: "string", default: system.stateDirectory },
      machine: { type: "string" },
      bind: { type: "string", multiple: true, default: [] },
      "link-port": { type: "string", default: String(DEFAULT_PORTS.link) },
      "heartbeat-port": { type: "string", default: String(DEFAULT_PORTS.heartbeat) },
      "farm-port": { type: "string", default: String(DEFAULT_PORTS.farm) },
      "replication-port": { type: "string", default: String(DEFAULT_PORTS.replication) },
      "no-metrics": { type: "boolean" },
      preload: { type: "boolean" },
      playground: { type: "boolean" },
      platform: { type: "string", default: "auto" },
      probe: { type: "string", default: `0.0.0.0:${DEFAULT_PORTS.probe}` },
    },
  });

function portOf(text: string): number | undefined {
  const port = /^[0-9]{1,5}$/.test(text) ? Number(text) : 0;
  return port >= 1 && port <= 65_535 ? port : undefined;
}
