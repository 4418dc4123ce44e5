/** `GET /v1/fleet`: the caller's clusters, worst first, with totals. */
import * as z from "zod/mini";
import { Count, ModuleName, Sentence, UnixMs, Word } from "../common.ts";
import { PreflightOutcome } from "../diagnostics/preflight.ts";
import { PendingUpgrade } from "../jobs/upgrades.ts";
import { ClusterSummary, Health } from "./snapshot.ts";

/** The default page. Up to this size, a page's rows are read from the clusters' own records. */
export const FLEET_PAGE = 25;
export const FLEET_PAGE_MAX = 1000;

/** What a cluster may lack although it is Protected. */
export const SAFEGUARD_RISKS = ["backup", "rehearsal", "alerts"] as const;
export const RISKS = ["doctor", ...SAFEGUARD_RISKS] as const;
export const Risk = z.enum(RISKS);
export type Risk = z.infer<typeof Risk>;

/** Worst first. `none`: backups are off, or the application has not started on the secondary. */
export const SAFEGUARD_STATES = ["none", "failed", "late", "pending", "paused", "current"] as const;

/** The worst state and the oldest last success among a cluster's mirrors. */
export const Safeguard = z.object({ state: z.enum(SAFEGUARD_STATES), atMs: z.nullable(UnixMs) });
export type Safeguard = z.infer<typeof Safeguard>;

export const Safeguards = z.object({
  /** The releases that the nodes last reported. */
  versions: z.array(Word),
  /** Null without a mirror. */
  backup: z.nullable(Safeguard),
  /** The application's last start on the secondary, in a rehearsal or as the primary. */
  rehearsal: z.nullable(Safeguard),
  /** Heartbeats are left out, because they carry no alerts. */
  alerts: z.object({
    channels: z.array(Word),
    hasFleetChannel: z.boolean(),
    /** The last delivery to one of these channels failed. */
    isFailing: z.boolean(),
  }),
});
export type Safeguards = z.infer<typeof Safeguards>;

/** Doctor's worst verdict among a cluster's modules. */
export const FleetDoctor = z.object({
  outcome: PreflightOutcome,
  /** The first check with that outcome; absent if it is green. */
  cause: z.optional(Sentence),
});
export type FleetDoctor = z.infer<typeof FleetDoctor>;

export const FleetRow = z.extend(ClusterSummary, {
  moduleNames: z.array(ModuleName),
  /** Absent if the row is not backed by current records. */
  safeguards: z.optional(Safeguards),
  /** Absent without `safeguards`, and for a cluster without modules. Since 0.6.0. */
  doctor: z.optional(FleetDoctor),
  /** What the cluster lacks of the control plane's release; absent if nothing. */
  pendingUpgrades: z.optional(z.array(PendingUpgrade)),
  /** Why its nodes can be neither patched nor upgraded; absent if they can. Since 0.7.0. */
  whyNoPatch: z.optional(Sentence),
});
export type FleetRow = z.infer<typeof FleetRow>;

/** Clusters by health; a health that none has is left out. */
export const FleetTotals = z.partialRecord(Health, Count);
export type FleetTotals = z.infer<typeof FleetTotals>;

/** Clusters by risk, and by the release of their nodes. */
export const RiskTotals = z.object({
  risks: z.partialRecord(z.enum(SAFEGUARD_RISKS), Count),
  /** Not among `risks`, because released clients reject a risk that they do not know. */
  doctor: z.optional(Count),
  versions: z.record(Word, Count),
});
export type RiskTotals = z.infer<typeof RiskTotals>;

export const FleetQuery = z.object({
  /** Part of a cluster's or a module's name. */
  search: z.optional(z.string().check(z.maxLength(100))),
  health: z.optional(Health),
  /** Only clusters that have this module. */
  module: z.optional(ModuleName),
  risk: z.optional(Risk),
  /** Only clusters in which a node runs this release. */
  version: z.optional(Word),
});
export type FleetQuery = z.infer<typeof FleetQuery>;

export const FleetPage = z.object({
  clusters: z.array(FleetRow),
  /** `cursor` of the next page; null on the last one. */
  next: z.nullable(z.string()),
  /** Clusters that pass the filters, on all pages. */
  matches: Count,
  /** Of all the caller's clusters, whatever the filters. */
  totals: FleetTotals,
  /** How many of the Unknown clusters merely have no module. */
  withoutModules: z.optional(Count),
  riskTotals: z.optional(RiskTotals),
  /** When the totals and the order were determined. */
  asOfMs: UnixMs,
  /** The index is missing or out of date: totals and order may be wrong, and clusters missing. */
  isStale: z.boolean(),
});
export type FleetPage = z.infer<typeof FleetPage>;
