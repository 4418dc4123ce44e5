import type { MirrorConfig } from "#model/module/config.ts";

export type ModuleOptions = {
  readonly defaultPrimary?: "alone" | "lastprim" | "a" | "b";
  /** By default the module states no `maxloop`. */
  readonly maxLoop?: number | null;
  readonly sync?: "write" | "fsync" | "disk";
  readonly hasFailover?: boolean;
  readonly boot?: "auto" | "on";
  readonly checks?: MirrorConfig["checks"];
};

/** The simulated module has one replicated directory and one monitored process. */
export const moduleConfig = ({
  defaultPrimary = "alone",
  maxLoop = null,
  sync = "write",
  hasFailover = true,
  boot = "auto",
  checks = [],
}: ModuleOptions): MirrorConfig => ({
  mode: "mirror",
  heart: { port: null, pulseMs: null, timeoutMs: null, permanentArp: true, heartbeats: [] },
  rfs: {
    replicated: [{ dir: "/data", isReadOnlyOnSecondary: true, toCheck: [], notReplicated: [] }],
    sync,
    async: "second",
    acl: false,
    mountOverSuffix: "",
    mountOver: null,
    packetSizeBytes: null,
    resyncPacketSizeBytes: 1,
    zoneBlockSizeBytes: null,
    ioTimeoutMs: 1,
    lockTimeoutMs: 1,
    sendTimeoutMs: 1,
    resyncThreads: 1,
    resyncTimeoutMs: 1,
    resyncCommitPackets: 1,
    resyncDetail: false,
    verifyEveryMs: 0,
    verifyFromHour: 0,
    resyncBandwidthMax: null,
    connections: 1,
    namespacePolicy: "1",
    allocationThresholdBytes: 1,
    readOnlyFlags: 0,
    selfTestTimeoutMs: 1,
    selfTestIntervalMs: 1,
    nfsboxOptions: "nocross",
    scripts: false,
    syncDeltaMs: 1,
    syncAt: null,
    flow: null,
  },
  service: {
    boot,
    bootDelayMs: 0,
    failover: hasFailover,
    defaultPrim:
      defaultPrimary === "alone" || defaultPrimary === "lastprim"
        ? { kind: defaultPrimary }
        : { kind: "node", node: defaultPrimary },
    maxLoop,
    loopIntervalMs: 11_000,
    automaticReboot: false,
    ports: [],
  },
  vip: null,
  user: {
    niceStopTimeoutMs: 10_000,
    forceStopTimeoutMs: 10_000,
    logging: "none",
    userlogSizeBytes: 1,
    // A canary that must never appear in any output (checkers/s12-secrets.ts).
    vars: [{ name: "DATABASE_PASSWORD", value: "CANARY-password" }],
  },
  vhost: null,
  errd: {
    pollMs: 1000,
    procs: [
      {
        name: "app",
        isService: false,
        nameRegex: null,
        argRegex: null,
        atLeast: 1,
        atMost: -1,
        class: "prim",
        action: { kind: "restart" },
        restartServices: null,
        startAfter: 0,
      },
    ],
  },
  checks,
  // Must divide the steady-state period in idle-skipper.ts.
  failover: {
    extendsDefaults: true,
    periodMs: 600,
    handleTimeMs: 0,
    rules: [],
    text: "",
    hasLua: false,
  },
  macros: [],
});
