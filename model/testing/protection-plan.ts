import type { ProtectionPlan } from "../contract/protect/protect.ts";

/** The plan for `shop.service`, which runs on both nodes with different ids. */
export const SHOP_PLAN: ProtectionPlan = {
  name: "shop",
  primary: "node1",
  standby: "node2",
  units: [
    {
      unit: "shop.service",
      isRequested: true,
      isRunning: true,
      isRunningOnStandby: true,
      evidence: ["requested"],
    },
  ],
  paths: [
    {
      path: "/var/lib/shop",
      role: "state",
      type: "directory",
      bytes: 4096,
      replacesData: true,
      evidence: ["open for writing by shop"],
    },
  ],
  omitted: [{ path: "/var/log/shop", kind: "log", reason: "logs", evidence: ["in package shop"] }],
  ports: [
    { protocol: "tcp", port: 8080, reach: "all", isChecked: true, evidence: ["shop listens"] },
  ],
  accounts: [
    {
      kind: "gid",
      name: "shop",
      id: 120,
      user: null,
      action: "renumber",
      standbyId: 121,
      displaces: "mail",
      evidence: ["owns /var/lib/shop"],
    },
  ],
  packages: [{ name: "shop", version: "1.0", standbyVersion: "1.0" }],
  replication: { defaultSync: "write", roundTripMs: 0.94 },
  hostname: { value: "node1", evidence: [] },
  sourceAddress: { isVirtual: false, evidence: [] },
  blockers: [],
  warnings: [],
  template: "mirror",
  values: { vip: "10.0.0.50", hostname: "node1", services: "shop", directories: "/var/lib/shop" },
};
