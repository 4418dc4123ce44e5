/** The manually maintained parts of the SafeKit compatibility page. */

/** By `element` or `element@attribute`. */
export const DIFFERENCES: Readonly<Record<string, string>> = {
  "service@boot": "until `safekit boot` is used, `ignore` acts as `auto`",
  "service@boot_delay": "the module waits in WAIT, after `prestart`",
  "service@automatic_reboot":
    "needs the agent's systemd service; at most `maxloop` reboots per `loop_interval`",
  "heart@pulse": "the cluster's timer profile sets the default and the maximum",
  "heart@timeout":
    "the cluster's timer profile sets the default, and a failover also needs a quorum",
  "virtual_addr@where":
    "`one_side` acts as `one_side_alias`; with `SEND_FROM_VIP=on`, it changes the [source address](units.md#source-address) of the application, but not of the whole node",
  "virtual_addr@connections": "counted on request, even if `off`",
  "virtual_interface@type": "`vmac_directed` acts as `vmac_invisible`",
  "rfs@async": 'both values mean `sync="write"`; see [Durability](durability.md)',
  "replicated@mode": "a secondary is always read-only",
  virtualhostname:
    "the role's scripts, any that mention `envfile`, and with `VHOST_UNITS=on` the module's systemd units run in a [UTS namespace](units.md#host-name); needs root",
  heartbeat: "heartbeats use every network that both nodes share",
  splitbrain: "pings only, and can only withhold a promotion; there is no `splitbrain.uptodate`",
  module: "a restart of the other module is noticed only if a check sees it down",
  "to@secure": "the probe is always plain HTTP",
  failover:
    "Lua rules, `cluster()` and assignments have no effect, and `remote.` resources are `unknown`",
};

export const SCRIPTS: Readonly<Record<string, string>> = {
  "prestart poststop transition": "works",
  "start_prim start_both start_second start_sec":
    "differs: a failure shows in the status; see [Scripts](scripts.md)",
  "stop_prim stop_both stop_second stop_sec": "differs: processes that they leave are killed",
  "confcheck config postconfig deconfig": "works",
  "state level": "works",
  update:
    "differs: only `safekit update` runs it, because a new [version](../guides/write-a-module.md#versions) restarts the module",
  "_rfs_*": "ignored: they are callbacks of SafeKit's replication engine",
  "AM_start_wrapper AM_stop_wrapper": "ignored: they would run the application without fencing",
};

/** The commands in the User's Guide of SafeKit 8.2 and in its templates. */
export const SAFEKIT_VERBS = [
  ...`start waitstart stop waitstop waitstate restart stopstart forcestop swap prim second primforce
  secondforce shutdown update level state log logview logsave printi printw printe get set cmdlog config
  deconfig confcheck confinfo -E -G errd checker boot failover rfsverify rfsdiff rfssync snapshot dump clean
  incloop resetloop checkloop kill -p webserver webservercfg notification safeagent uninstall boundcmd
  gencron xpathGet`.split(/\s+/),
  ..."install uninstall package list listid getports genkey delkey"
    .split(" ")
    .map((word) => `module ${word}`),
  ..."config confcheck confinfo state deconfig genkey delkey"
    .split(" ")
    .map((word) => `cluster ${word}`),
  ..."errdpoll_running healthcheck.sh anontool processtree saferpc_send"
    .split(" ")
    .map((word) => `-r ${word}`),
];

type Behaviour = {
  readonly text: string;
  readonly differs?: string;
  readonly tests: readonly (readonly [file: string, name: string])[];
};

const ONE_NODE = "command/safekit/safekit.test.ts";
const TWO_NODES = "test/system/systemd/safekit.test.ts";

export const BEHAVIOURS: readonly Behaviour[] = [
  {
    text: "`maxloop` stops a module that keeps failing",
    tests: [[ONE_NODE, "the fourth automatic action stops the module"]],
  },
  {
    text: "The first start needs `prim`",
    differs: "two empty nodes start without it",
    tests: [[TWO_NODES, "both nodes wait after the first start"]],
  },
  {
    text: "`stop_prim` ends before the peer's `start_prim`",
    tests: [
      [TWO_NODES, "a restart leaves the secondary alone, and a stop ends before the peer starts"],
    ],
  },
  { text: "A stale node does not become primary", tests: [[TWO_NODES, "a stale node waits"]] },
  {
    text: "An interrupted resync needs `primforce`",
    differs: "every stale copy does",
    tests: [
      [TWO_NODES, "a stale node waits and refuses prim"],
      ["node-agent/modules/mirror/hosted-mirror.test.ts", "shows a copy as half-written"],
      ["test/simulation/scenarios/force.test.ts", "a new history above every known epoch"],
    ],
  },
  {
    text: "Only the node that reaches the witness runs",
    differs: "only one runs even if both reach it",
    tests: [
      ["test/simulation/scenarios/cut-links.test.ts", "an isolated primary is fenced"],
      [
        "test/system/faults/partition-scenarios.ts",
        "a primary cut off from its peer acknowledges no write",
      ],
    ],
  },
  {
    text: "`ready.txt` follows the state",
    tests: [[ONE_NODE, "ready.txt is not ready while start_prim runs"]],
  },
  {
    text: "Degraded replication does not fail over",
    differs: "true for a broken stream, but a primary whose disk fails hands over",
    tests: [
      [
        "test/simulation/scenarios/losing-the-secondary.test.ts",
        "heartbeats pass and the data path hangs",
      ],
      [
        "test/simulation/scenarios/data-disk-fails.test.ts",
        "a primary whose disk fails hands over",
      ],
    ],
  },
  {
    text: "`state -lq` and `confinfo`",
    tests: [
      [ONE_NODE, "states have SafeKit's exit codes, and one byte changes the confinfo signature"],
    ],
  },
  {
    text: "Macros and units",
    tests: [
      ["model/module/parse-user-config.test.ts", "take precedence over environment variables"],
      ["model/module/value-type.test.ts", "with seconds as the default unit"],
      ["model/module/value-type.test.ts", "would be rounded to 0"],
    ],
  },
];
