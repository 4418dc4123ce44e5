import type { ModuleConfig } from "../../config.ts";
import { type ElementCase, optionalCase, requiredCase } from "./case.ts";
import { CHECK_CASES } from "./check-cases.ts";

const file = (attributes: string, inner: string) =>
  `<!DOCTYPE safe>\n<safe>\n<service${attributes}>\n${inner}\n</service>\n</safe>`;
export const inMirror = (inner: string, heartbeat = '<heartbeat name="net"/>') =>
  file(' mode="mirror"', `<heart>${heartbeat}</heart>${inner}`);
export const inFarm = (inner: string) =>
  file(' mode="farm"', `<farm><lan name="net"/></farm>${inner}`);

const asMirror = (config: ModuleConfig) => (config.mode === "mirror" ? config : undefined);
const asFarm = (config: ModuleConfig) => (config.mode === "farm" ? config : undefined);
const vipOn = (link: string, attributes = "") =>
  `<vip><interface_list><interface${attributes}>${link}</interface></interface_list></vip>`;
const ADDRESS = 'addr="192.0.2.50"';
const MIRROR_ADDRESS = `<virtual_addr ${ADDRESS} where="one_side"/>`;
const realInterface = (inner: string, attributes = "") =>
  `<real_interface${attributes}>${inner}</real_interface>`;
const virtualInterface = (inner: string, attributes = ' type="vmac_directed"') =>
  `<virtual_interface${attributes}>${inner}</virtual_interface>`;
const rules = (inner: string) =>
  inFarm(
    `<vip><interface_list><interface><virtual_interface type="vmac_directed"><virtual_addr ${ADDRESS} where="alias"/></virtual_interface></interface></interface_list><loadbalancing_list>${inner}</loadbalancing_list></vip>`,
  );
const DIRECTORY = '<replicated dir="/srv/a"/>';

const SERVICE_CASES: Readonly<Record<string, ElementCase<ModuleConfig>>> = {
  safe: {
    wrap: (attributes) => `<safe${attributes}><service mode="light"/></safe>`,
    base: {},
    pick: (config) => config,
    attributes: {},
  },
  "safe/macro": {
    wrap: (attributes) => `<safe><macro${attributes}/><service mode="light"/></safe>`,
    base: { name: "A", value: "1" },
    pick: ({ macros }) => macros[0],
    attributes: {
      name: requiredCase("name", "B C", "B C"),
      value: requiredCase("value", "/srv", "/srv"),
    },
  },
  "safe/service": {
    wrap: (attributes) => file(attributes, '<heart><heartbeat name="net"/></heart>'),
    base: { mode: "mirror" },
    pick: (config) => ({ mode: config.mode, ...config.service }),
    attributes: {
      mode: requiredCase("mode", "mirror", "mirror"),
      boot: optionalCase("boot", "auto", "auto", "ignore"),
      boot_delay: optionalCase("bootDelayMs", "30", 30_000, 0),
      failover: optionalCase("failover", "off", false, true),
      defaultprim: optionalCase(
        "defaultPrim",
        "node1",
        { kind: "node", node: "node1" },
        { kind: "alone" },
      ),
      maxloop: optionalCase("maxLoop", "5", 5, null),
      loop_interval: optionalCase("loopIntervalMs", "12", 12 * 3_600_000, 86_400_000),
      automatic_reboot: optionalCase("automaticReboot", "on", true, false),
      ports: optionalCase("ports", "80,443", [80, 443], []),
    },
  },
};

const MEMBERSHIP_CASES: Readonly<Record<string, ElementCase<ModuleConfig>>> = {
  "safe/service/heart": {
    wrap: (attributes) =>
      file(' mode="mirror"', `<heart${attributes}><heartbeat name="net"/></heart>`),
    base: {},
    pick: (config) => asMirror(config)?.heart,
    attributes: {
      port: optionalCase("port", "9000", 9000, null),
      pulse: optionalCase("pulseMs", "700", 700, null),
      timeout: optionalCase("timeoutMs", "30s", 30_000, null),
      permanent_arp: optionalCase("permanentArp", "off", false, true),
    },
  },
  "safe/service/heart/heartbeat": {
    wrap: (attributes) => inMirror("", `<heartbeat${attributes}/>`),
    base: { name: "net" },
    pick: (config) => asMirror(config)?.heart.heartbeats[0],
    attributes: {
      name: optionalCase("lan", "private", "private", undefined),
      ident: optionalCase("ident", "wire", "wire", "net"),
      pulse: optionalCase("pulseMs", "500", 500, null),
      timeout: optionalCase("timeoutMs", "5000", 5000, null),
    },
  },
  "safe/service/heart/heartbeat/server": {
    wrap: (attributes) => inMirror("", `<heartbeat><server${attributes}/></heartbeat>`),
    base: { addr: "192.0.2.1" },
    pick: (config) => ({ addr: asMirror(config)?.heart.heartbeats[0]?.servers[0] }),
    attributes: { addr: requiredCase("addr", "192.0.2.7", "192.0.2.7") },
  },
  "safe/service/farm": {
    wrap: (attributes) => file(' mode="farm"', `<farm${attributes}><lan name="net"/></farm>`),
    base: {},
    pick: (config) => asFarm(config)?.farm,
    attributes: {
      port: optionalCase("port", "4806", 4806, null),
      pulse: optionalCase("pulseMs", "200", 200, 100),
      mlost_count: optionalCase("masterLostCount", "80", 80, 20),
      slost_count: optionalCase("slaveLostCount", "40", 40, 10),
      drain: optionalCase("drainMs", "30", 30_000, 15_000),
      slowstart: optionalCase("slowStartMs", "1m", 60_000, 0),
    },
  },
  "safe/service/farm/lan": {
    wrap: (attributes) => file(' mode="farm"', `<farm><lan${attributes}/></farm>`),
    base: { name: "net" },
    pick: (config) => asFarm(config)?.farm.lans[0],
    attributes: { name: requiredCase("name", "front", "front") },
  },
  "safe/service/farm/lan/node": {
    wrap: (attributes) =>
      file(' mode="farm"', `<farm><lan name="net"><node${attributes}/></lan></farm>`),
    base: { name: "node1", addr: "192.0.2.1" },
    pick: (config) => asFarm(config)?.farm.lans[0]?.nodes[0],
    attributes: {
      name: requiredCase("name", "node2", "node2"),
      addr: requiredCase("addr", "node2.example", "node2.example"),
    },
  },
};

const ADDRESS_ATTRIBUTES = {
  addr: requiredCase("addr", "192.0.2.60", "192.0.2.60"),
  check: optionalCase("check", "off", false, true),
  connections: optionalCase("connections", "on", true, false),
  netmask: optionalCase("netmask", "255.255.255.0", "255.255.255.0", null),
};

const VIP_CASES: Readonly<Record<string, ElementCase<ModuleConfig>>> = {
  "safe/service/vip": {
    wrap: (attributes) => inMirror(`<vip${attributes}/>`),
    base: {},
    pick: ({ vip }) => vip,
    attributes: {
      tcpreset: optionalCase("tcpReset", "off", false, true),
      scriptcontrol: optionalCase("scriptControl", "on", true, false),
    },
  },
  "safe/service/vip/interface_list": {
    wrap: (attributes) =>
      inMirror(
        `<vip><interface_list${attributes}><interface><real_interface><virtual_addr ${ADDRESS} where="one_side"/></real_interface></interface></interface_list></vip>`,
      ),
    base: {},
    pick: ({ vip }) => vip?.interfaces[0],
    attributes: {},
  },
  "safe/service/vip/interface_list/interface": {
    wrap: (attributes) => inMirror(vipOn(realInterface(MIRROR_ADDRESS), attributes)),
    base: {},
    pick: ({ vip }) => vip?.interfaces[0],
    attributes: {
      check: optionalCase("check", "off", false, true),
      arpreroute: optionalCase("arpReroute", "on", true, false),
      arpinterval: optionalCase("arpIntervalMs", "5", 5000, 60_000),
      arpelapse: optionalCase("arpElapseMs", "60", 60_000, 1_200_000),
      name: optionalCase("name", "eth1", "eth1", null),
    },
  },
  "safe/service/vip/interface_list/interface/real_interface": {
    wrap: (attributes) => inMirror(vipOn(realInterface(MIRROR_ADDRESS, attributes))),
    base: {},
    pick: ({ vip }) => vip?.interfaces[0]?.link,
    attributes: {},
  },
  "safe/service/vip/interface_list/interface/real_interface/virtual_addr": {
    wrap: (attributes) => inMirror(vipOn(realInterface(`<virtual_addr${attributes}/>`))),
    base: { addr: "192.0.2.50", where: "one_side" },
    pick: ({ vip }) => vip?.interfaces[0]?.addresses[0],
    attributes: {
      ...ADDRESS_ATTRIBUTES,
      where: requiredCase("where", "one_side_alias", "one_side_alias"),
    },
  },
  "safe/service/vip/interface_list/interface/virtual_interface": {
    wrap: (attributes) =>
      inFarm(vipOn(virtualInterface(`<virtual_addr ${ADDRESS} where="alias"/>`, attributes))),
    base: { type: "vmac_directed" },
    pick: ({ vip }) => vip?.interfaces[0]?.link,
    attributes: {
      type: requiredCase("type", "vmac_invisible", "vmac_invisible"),
      addr: optionalCase("mac", "5A:FE:C0:00:02:32", "5A:FE:C0:00:02:32", null),
    },
  },
  "safe/service/vip/interface_list/interface/virtual_interface/virtual_addr": {
    wrap: (attributes) => inFarm(vipOn(virtualInterface(`<virtual_addr${attributes}/>`))),
    base: { addr: "192.0.2.50", where: "alias" },
    pick: ({ vip }) => vip?.interfaces[0]?.addresses[0],
    attributes: { ...ADDRESS_ATTRIBUTES, where: requiredCase("where", "alias", "alias") },
  },
  "safe/service/vip/loadbalancing_list": {
    wrap: (attributes) =>
      inFarm(`<vip><loadbalancing_list${attributes}><group name="g"/></loadbalancing_list></vip>`),
    base: {},
    pick: ({ vip }) => vip?.groups[0],
    attributes: {},
  },
  "safe/service/vip/loadbalancing_list/group": {
    wrap: (attributes) => rules(`<group${attributes}/>`),
    base: { name: "g" },
    pick: ({ vip }) => vip?.groups[0],
    attributes: { name: requiredCase("name", "Web", "Web") },
  },
  "safe/service/vip/loadbalancing_list/group/cluster": {
    wrap: (attributes) =>
      rules(`<group name="g"><cluster${attributes}><host name="node1"/></cluster></group>`),
    base: {},
    pick: ({ vip }) => vip?.groups[0]?.hosts[0],
    attributes: {},
  },
  "safe/service/vip/loadbalancing_list/group/cluster/host": {
    wrap: (attributes) => rules(`<group name="g"><cluster><host${attributes}/></cluster></group>`),
    base: { name: "node1" },
    pick: ({ vip }) => vip?.groups[0]?.hosts[0],
    attributes: {
      name: requiredCase("name", "node2", "node2"),
      power: optionalCase("power", "64", 64, 1),
    },
  },
  "safe/service/vip/loadbalancing_list/group/rule": {
    wrap: (attributes) => rules(`<group name="g"><rule${attributes}/></group>`),
    base: { proto: "udp", filter: "on_addr" },
    pick: ({ vip }) => vip?.groups[0]?.rules[0],
    attributes: {
      virtual_addr: optionalCase("virtualAddr", "192.0.2.50", "192.0.2.50", null),
      port: optionalCase("port", "80", 80, null),
      proto: requiredCase("proto", "tcp", "tcp"),
      filter: requiredCase("filter", "on_port", "on_port"),
    },
  },
};

const RFS_CASES: Readonly<Record<string, ElementCase<ModuleConfig>>> = {
  "safe/service/rfs": {
    wrap: (attributes) => inMirror(`<rfs${attributes}>${DIRECTORY}</rfs>`),
    base: {},
    pick: (config) => asMirror(config)?.rfs,
    attributes: {
      sync: optionalCase("sync", "fsync", "fsync", "write"),
      writeback: optionalCase("writeback", "on", true, false),
      compression: optionalCase("compression", "off", false, true),
      async: optionalCase("async", "none", "none", "second"),
      acl: optionalCase("acl", "on", true, false),
      mountoversuffix: optionalCase("mountOverSuffix", "_x", "_x", "_For_SafeKit_Replication"),
      mountover: optionalCase("mountOver", "off", "off", null),
      packetsize: optionalCase("packetSizeBytes", "65536", 65_536, null),
      reipacketsize: optionalCase("resyncPacketSizeBytes", "4194304", 4_194_304, 8_388_608),
      ruzone_blocksize: optionalCase("zoneBlockSizeBytes", "16777216", 16_777_216, null),
      iotimeout: optionalCase("ioTimeoutMs", "60", 60_000, 300_000),
      locktimeout: optionalCase("lockTimeoutMs", "200", 200_000, 100_000),
      sendtimeout: optionalCase("sendTimeoutMs", "1m", 60_000, 30_000),
      nbrei: optionalCase("resyncThreads", "3", 3, 6),
      reitimeout: optionalCase("resyncTimeoutMs", "90", 90_000, 150_000),
      reicommit: optionalCase("resyncCommitPackets", "8", 8, 0),
      reidetail: optionalCase("resyncDetail", "on", true, false),
      reiallowedbw: optionalCase("resyncBandwidthMax", "10", 10_240, null),
      verifyevery: optionalCase("verifyEveryMs", "1", 86_400_000, 604_800_000),
      verifyat: optionalCase("verifyFromHour", "22", 22, 1),
      nbremconn: optionalCase("connections", "4", 4, 1),
      namespacepolicy: optionalCase("namespacePolicy", "0", "0", "4"),
      allocthreshold: optionalCase("allocationThresholdBytes", "2", 2 ** 31, 0),
      roflags: optionalCase("readOnlyFlags", "0x10000", 65_536, 16),
      checktime: optionalCase("selfTestTimeoutMs", "1000", 1000, 220_000),
      checkintv: optionalCase("selfTestIntervalMs", "60", 60_000, 120_000),
      nfsbox_options: optionalCase("nfsboxOptions", "nocross", "nocross", "cross"),
      scripts: optionalCase("scripts", "on", true, false),
      syncdelta: optionalCase("syncDeltaMs", "10", 600_000, 0),
      syncat: optionalCase("syncAt", "0 * * * *", "0 * * * *", null),
    },
  },
  "safe/service/rfs/replicated": {
    wrap: (attributes) => inMirror(`<rfs><replicated${attributes}/></rfs>`),
    base: { dir: "/srv/a" },
    pick: (config) => asMirror(config)?.rfs?.replicated[0],
    attributes: {
      dir: requiredCase("dir", "/var/lib/app/", "/var/lib/app"),
      mode: optionalCase("isReadOnlyOnSecondary", "read_only", true, false),
    },
  },
  "safe/service/rfs/replicated/tocheck": {
    wrap: (attributes) =>
      inMirror(`<rfs><replicated dir="/srv/a"><tocheck${attributes}/></replicated></rfs>`),
    base: { path: "x" },
    pick: (config) => ({ path: asMirror(config)?.rfs?.replicated[0]?.toCheck[0] }),
    attributes: { path: requiredCase("path", "PG_VERSION", "PG_VERSION") },
  },
  "safe/service/rfs/replicated/notreplicated": {
    wrap: (attributes) =>
      inMirror(`<rfs><replicated dir="/srv/a"><notreplicated${attributes}/></replicated></rfs>`),
    base: { path: "x" },
    pick: (config) => {
      const excluded = asMirror(config)?.rfs?.replicated[0]?.notReplicated[0];
      return excluded === undefined ? undefined : { excluded };
    },
    attributes: {
      path: optionalCase("excluded", "log/old", { kind: "path", path: "log/old" }, undefined),
      regexpath: optionalCase(
        "excluded",
        "!.*\\.db$",
        { kind: "regex", pattern: ".*\\.db$", isInverted: true },
        undefined,
      ),
    },
  },
  "safe/service/rfs/flow": {
    wrap: (attributes) => inMirror(`<rfs>${DIRECTORY}<flow${attributes}/></rfs>`),
    base: { name: "net" },
    pick: (config) => ({ flow: asMirror(config)?.rfs?.flow }),
    attributes: { name: optionalCase("flow", "net", "net", null) },
  },
  "safe/service/rfs/flow/server": {
    wrap: (attributes) => inMirror(`<rfs>${DIRECTORY}<flow><server${attributes}/></flow></rfs>`),
    base: { addr: "192.0.2.1" },
    pick: (config) => asMirror(config)?.rfs,
    attributes: { addr: { field: null, written: "192.0.2.7", value: null } },
  },
};

const SCRIPT_CASES: Readonly<Record<string, ElementCase<ModuleConfig>>> = {
  "safe/service/user": {
    wrap: (attributes) => inMirror(`<user${attributes}/>`),
    base: {},
    pick: ({ user }) => user,
    attributes: {
      nicestoptimeout: optionalCase("niceStopTimeoutMs", "60", 60_000, 300_000),
      forcestoptimeout: optionalCase("forceStopTimeoutMs", "2m", 120_000, 300_000),
      starttimeout: optionalCase("startTimeoutMs", "90", 90_000, 0),
      startfailure: optionalCase("startFailure", "stopstart", "stopstart", "noaction"),
      logging: optionalCase("logging", "none", "none", "userlog"),
      userlogsize: optionalCase("userlogSizeBytes", "1", 1024, 2_097_152),
    },
  },
  "safe/service/user/var": {
    wrap: (attributes) => inMirror(`<user><var${attributes}/></user>`),
    base: { name: "A", value: "" },
    pick: ({ user }) => user?.vars[0],
    attributes: {
      name: requiredCase("name", "SERVICES", "SERVICES"),
      value: requiredCase("value", "a, b", "a, b"),
    },
  },
  "safe/service/vhost": {
    wrap: (attributes) =>
      inMirror(`<vhost${attributes}><virtualhostname name="h" envfile="e"/></vhost>`),
    base: {},
    pick: ({ vhost }) => vhost,
    attributes: {},
  },
  "safe/service/vhost/virtualhostname": {
    wrap: (attributes) => inMirror(`<vhost><virtualhostname${attributes}/></vhost>`),
    base: { name: "h", envfile: "e" },
    pick: ({ vhost }) => vhost?.hostnames[0],
    attributes: {
      name: requiredCase("name", "db", "db"),
      envfile: requiredCase("envFile", "vhostenv.sh", "vhostenv.sh"),
      when: optionalCase("when", "both", "both", "prim"),
    },
  },
  "safe/service/errd": {
    wrap: (attributes) => inMirror(`<user/><errd${attributes}/>`),
    base: {},
    pick: ({ errd }) => errd,
    attributes: { polltimer: optionalCase("pollMs", "10", 10_000, 30_000) },
  },
  "safe/service/errd/proc": {
    wrap: (attributes) => inMirror(`<user/><errd><proc${attributes}/></errd>`),
    base: { name: "app", class: "own", service: "yes", action: "restart" },
    pick: ({ errd }) => errd?.procs[0],
    attributes: {
      name: requiredCase("name", "postgres", "postgres"),
      service: optionalCase("isService", "yes", true, false),
      nameregex: optionalCase("nameRegex", "^pg", "^pg", null),
      argregex: optionalCase("argRegex", "-D /srv", "-D /srv", null),
      atleast: optionalCase("atLeast", "2", 2, 1),
      atmax: optionalCase("atMost", "4", 4, -1),
      class: requiredCase("class", "prim", "prim"),
      action: optionalCase(
        "action",
        "my_handler",
        { kind: "handler", executable: "my_handler" },
        { kind: "stopstart" },
      ),
      restart_services: optionalCase("restartServices", "a, b", "a, b", null),
      start_after: optionalCase("startAfter", "3", 3, 0),
    },
  },
  "safe/service/failover": {
    wrap: (attributes) =>
      inMirror(`<failover${attributes}>a: if (tcp.x == down) then stop();</failover>`),
    base: {},
    pick: ({ failover }) => failover,
    attributes: {
      extends: optionalCase("extendsDefaults", "no", false, true),
      period: optionalCase("periodMs", "1000", 1000, 5000),
      handle_time: optionalCase("handleTimeMs", "20000", 20_000, 15_000),
    },
  },
};

export const USER_CASES: Readonly<Record<string, ElementCase<ModuleConfig>>> = {
  ...SERVICE_CASES,
  ...MEMBERSHIP_CASES,
  ...VIP_CASES,
  ...RFS_CASES,
  ...SCRIPT_CASES,
  ...CHECK_CASES,
};
