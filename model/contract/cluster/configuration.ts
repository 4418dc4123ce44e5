/**
 * A cluster's versioned configuration, which the nodes pull. The cluster version increases with
 * every change, including module changes, so a node compares only one number.
 */

import * as z from "zod/mini";
import { allowing } from "#model/shared/validation.ts";
import { NodeAddresses } from "../access/enrolment.ts";
import {
  ClusterName,
  Count,
  MODULES_MAX,
  ModuleName,
  NODES_MAX,
  NodeName,
  Pem,
  REMOVED_MAX,
  REVOKED_MAX,
  Sentence,
  Sha256Hex,
  UnixMs,
  Word,
} from "../common.ts";
import { BackupSettings } from "../jobs/backups.ts";

/**
 * Not an enum: the control plane validates driver names (functions/addresses/drivers), and a node
 * only needs to know whether it moves the address itself.
 */
export const AddressDriverKind = z
  .string()
  .check(z.regex(/^[a-z][a-z0-9-]{0,39}$/, allowing("an address driver name, such as arp")));
export type AddressDriverKind = z.infer<typeof AddressDriverKind>;

/** The driver name that lets each module choose its own driver: see {@link addressDriverOf}. */
export const BY_MODULE = "by-module";

/** These drivers work without the control plane. */
const isMovedByNodes = (kind: AddressDriverKind): boolean => kind === "arp" || kind === "none";

/** The settings are copied into every node's configuration, so they must stay small. */
const ADDRESS_SETTINGS_CHARACTERS_MAX = 32_768;

/** Driver-specific settings. They contain no secrets. */
export const AddressSettings = z
  .record(Word, z.unknown())
  .check(
    z.refine(
      (settings) => JSON.stringify(settings).length <= ADDRESS_SETTINGS_CHARACTERS_MAX,
      `too long: use at most ${ADDRESS_SETTINGS_CHARACTERS_MAX} characters`,
    ),
  );
export type AddressSettings = z.infer<typeof AddressSettings>;

const NamedDriver = z.strictObject({
  driver: AddressDriverKind,
  settings: z.optional(AddressSettings),
});
export type NamedDriver = z.infer<typeof NamedDriver>;

const ModuleDrivers = z.extend(NamedDriver, {
  /** Since 0.7.0. The driver of a public address, which follows the module too. */
  public: z.optional(
    z.extend(NamedDriver, {
      /** A VM, written as an entry of `settings.nodes`, that has the address until the module serves. */
      origin: z.optional(AddressSettings),
    }),
  ),
});
export type ModuleDrivers = z.infer<typeof ModuleDrivers>;

/** `addressSettings` of the kind {@link BY_MODULE}. */
export const ByModuleSettings = z.strictObject({
  modules: z.record(ModuleName, ModuleDrivers, "expected an object with one entry for each module"),
});
export const TimerProfile = z.enum(["fast", "default", "tolerant"]);
export type TimerProfile = z.infer<typeof TimerProfile>;

export const TieBreaker = z.enum(["on", "off", "auto"]);
export type TieBreaker = z.infer<typeof TieBreaker>;

export const ClusterNode = z.object({ id: NodeName, addresses: NodeAddresses });
export type ClusterNode = z.infer<typeof ClusterNode>;

/**
 * When the control plane moves an address to a new primary. `withStart` overlaps the move with the
 * start script to shorten the outage. `afterStart` waits until the service is up, so that clients
 * never reach a starting service.
 */
const AddressMoves = z.enum(["withStart", "afterStart"]);

/** Where clients reach a module in a cloud. It is only displayed: the cloud's stack routes it. */
export const Endpoint = z.object({
  module: ModuleName,
  host: z.string().check(z.maxLength(300)),
  ports: z.array(z.int()).check(z.maxLength(100)),
  isPublic: z.boolean(),
  /** Since 0.5.0: `protect` has created it, and `address destroy` deletes it. */
  isRemovable: z.optional(z.boolean()),
});
export type Endpoint = z.infer<typeof Endpoint>;
const Endpoints = z.array(Endpoint).check(z.maxLength(32));

/** For example `10.0.0.9:80, 10.0.0.9:443`. */
export const endpointText = ({ host, ports }: Endpoint): string =>
  ports.map((port) => `${host}:${port}`).join(", ") || host;

export const ClusterSettings = z.object({
  id: ClusterName,
  /** In order of preference. Node addresses are keyed by these names. */
  networks: z.array(Word).check(z.minLength(1), z.maxLength(8)),
  nodes: z.array(ClusterNode).check(z.maxLength(NODES_MAX)),
  timers: TimerProfile,
  /** Absent, which means `off`, in a cluster that was created before 0.5.0. */
  tieBreaker: z.optional(TieBreaker),
  addressDriver: AddressDriverKind,
  /** Absent where the driver needs none. */
  addressSettings: z.optional(AddressSettings),
  /** Absent: `withStart`. */
  addressMoves: z.optional(AddressMoves),
  /** When upgrades, patches and rollouts may begin (model/jobs/maintenance-window.ts). Absent: always. */
  maintenanceWindow: z.optional(z.string().check(z.maxLength(200))),
  /** Set by `cluster register` and `protect --cloud-address`. */
  endpoints: z.optional(Endpoints),
});
export type ClusterSettings = z.infer<typeof ClusterSettings>;

/** Under `by-module`, a module that is not listed gets the driver `none`. */
export function addressDriverOf(
  { addressDriver, addressSettings }: ClusterSettings,
  moduleId: string,
): ModuleDrivers {
  if (addressDriver !== BY_MODULE) {
    const settings = addressSettings === undefined ? {} : { settings: addressSettings };
    return { driver: addressDriver, ...settings };
  }
  const listed = ByModuleSettings.safeParse(addressSettings).data?.modules;
  return listed?.[moduleId] ?? { driver: "none" };
}

const TargetGroupSwitches = z.object({
  modules: z.record(z.string(), z.object({ switchBy: z.optional(z.string()) })),
});

type AddressMover = "nodes" | "probe" | "cloud";

/** What directs all clients to a new primary. Only `cloud` needs the control plane. */
export const addressMoverOf = (cluster: ClusterSettings, moduleId: string): AddressMover =>
  addressDriverOf(cluster, moduleId).public === undefined
    ? mainMoverOf(cluster, moduleId)
    : "cloud";

/** Like {@link addressMoverOf}, but disregards a second, public address. */
export function mainMoverOf(cluster: ClusterSettings, moduleId: string): AddressMover {
  const { driver, settings } = addressDriverOf(cluster, moduleId);
  if (isMovedByNodes(driver)) return "nodes";
  if (driver === "azure-load-balancer" || driver === "gcp-load-balancer") return "probe";
  if (driver !== "aws-target-group") return "cloud";
  const switchBy = TargetGroupSwitches.safeParse(settings).data?.modules[moduleId]?.switchBy;
  return switchBy === "register" ? "cloud" : "probe";
}

/** A cloud does not serve an address that only a load balancer or a route leads to as a source. */
const SOURCE_DRIVERS = ["arp", "aws-secondary-ip", "aws-eni", "azure-ip-config", "gcp-alias-ip"];

/** Whether the module's driver assigns the virtual IP to the primary's network interface. */
export const isUsableAsSource = (cluster: ClusterSettings, moduleId: string): boolean =>
  SOURCE_DRIVERS.includes(addressDriverOf(cluster, moduleId).driver);

const ROUTE_DRIVERS = ["aws-route", "azure-user-defined-route", "gcp-route"];

/** How a machine's virtual IP reaches it. With `cloud`, private peers can also be reached from it. */
export function machineDeliveryOf(
  cluster: ClusterSettings,
  moduleId: string,
): "arp" | "cloud" | "inboundOnly" {
  const { driver } = addressDriverOf(cluster, moduleId);
  if (driver === "arp") return "arp";
  return [...SOURCE_DRIVERS, ...ROUTE_DRIVERS].includes(driver) ? "cloud" : "inboundOnly";
}

export const Move = z.object({ from: NodeName, to: NodeName });
export type Move = z.infer<typeof Move>;

export const ModuleEntry = z.object({
  id: ModuleName,
  mode: z.enum(["mirror", "farm", "light"]),
  /** Rises with every upload that changes this module. */
  version: z.int().check(z.positive()),
  /** The hash of the .safe file. */
  sha256: Sha256Hex,
  bytes: Count,
  nodes: z.array(NodeName).check(z.minLength(1), z.maxLength(NODES_MAX)),
  uploadedAtMs: UnixMs,
  uploadedBy: z.string().check(z.maxLength(100)),
  /**
   * Nodes that switch to this version in their step of an operation; the others switch at once.
   * Absent: stored by an older control plane, where the version may still be pending.
   */
  rollout: z.optional(z.array(NodeName).check(z.maxLength(NODES_MAX))),
  /**
   * The archive that the nodes replace with this one in turn. Both versions replicate the same
   * paths in the same way, so a mirror stays in sync meanwhile. Since 0.5.0.
   */
  replaces: z.optional(Sha256Hex),
  /** Set while a mirror changes its nodes: `from` is still in `nodes`, but has no vote. */
  move: z.optional(Move),
});
export type ModuleEntry = z.infer<typeof ModuleEntry>;

/** `GET /v1/nodes/self/configuration` long-polls while `known` is the current version. */
export const ConfigurationQuery = z.object({
  known: z.optional(z.coerce.number().check(z.minimum(0), z.maximum(Number.MAX_SAFE_INTEGER))),
  waitMs: z.optional(z.coerce.number().check(z.minimum(0), z.maximum(30_000))),
});

/** The witness's record of each uninstalled mirror, for a node that missed the last failover. */
export const LastPrimaries = z
  .array(
    z.object({
      moduleId: ModuleName,
      epoch: Count,
      primary: NodeName,
      /** Since 0.7.0. If the module is a machine, `primary` gets a unit that boots it. */
      leavesUnit: z.optional(z.boolean()),
    }),
  )
  .check(z.maxLength(REMOVED_MAX));

/** Includes only the modules assigned to the node. */
export const NodeConfiguration = z.object({
  version: Count,
  cluster: ClusterSettings,
  modules: z.array(ModuleEntry).check(z.maxLength(MODULES_MAX)),
  /** Modules to uninstall. If absent, all modules missing from `modules` are uninstalled. */
  removed: z.optional(z.array(ModuleName).check(z.maxLength(REMOVED_MAX + MODULES_MAX))),
  /** Those of `removed` that run on other nodes. */
  elsewhere: z.optional(z.array(ModuleName).check(z.maxLength(MODULES_MAX))),
  lastPrimaries: z.optional(LastPrimaries),
  /** Modules that are started: `boot="on"` starts them on a new node too. */
  started: z.optional(z.array(ModuleName).check(z.maxLength(MODULES_MAX))),
  /** Holds secrets. */
  backups: z.optional(z.array(BackupSettings).check(z.maxLength(MODULES_MAX))),
  caCertificates: z.array(Pem).check(z.minLength(1), z.maxLength(4)),
  /**
   * SHA-256 hashes of revoked public keys (SubjectPublicKeyInfo, DER). Nodes reject a peer that
   * presents one, even with an unexpired certificate.
   */
  revokedKeys: z.optional(z.array(Sha256Hex).check(z.maxLength(REVOKED_MAX))),
});
export type NodeConfiguration = z.infer<typeof NodeConfiguration>;

/** Within one cluster, only a higher version replaces the known configuration. */
export const isNewer = (known: NodeConfiguration, offered: NodeConfiguration): boolean =>
  offered.version > known.version || offered.cluster.id !== known.cluster.id;

/**
 * Merges an offered configuration with the known one. A module is dropped only if it is listed as
 * removed, because a restored or rebuilt control plane may not know all running modules.
 */
export function nextConfiguration(
  known: NodeConfiguration | null,
  offered: NodeConfiguration,
): { readonly next: NodeConfiguration; readonly unknown: readonly string[] } {
  const { removed, modules } = offered;
  const isSameCluster = known?.cluster.id === offered.cluster.id;
  if (known === null || removed === undefined || !isSameCluster)
    return { next: offered, unknown: [] };
  const listed = new Set([...removed, ...modules.map(({ id }) => id)]);
  const unlisted = known.modules.filter(({ id }) => !listed.has(id));
  const next = { ...offered, modules: [...modules, ...unlisted].slice(0, MODULES_MAX) };
  const backups = known.backups?.filter(({ moduleId }) => !listed.has(moduleId)) ?? [];
  if (backups.length > 0)
    next.backups = [...(offered.backups ?? []), ...backups].slice(0, MODULES_MAX);
  return { next, unknown: unlisted.map(({ id }) => id) };
}

export const ARCHIVE_BYTES_MAX = 10 * 1_048_576;
/** A base64-encoded piece must fit Lambda's 6 MB payload limit. */
export const PIECE_BYTES_MAX = 4 * 1_048_576;
export const PIECES_MAX = Math.ceil(ARCHIVE_BYTES_MAX / PIECE_BYTES_MAX);
export const PieceAnswer = z.object({ sha256: Sha256Hex });
/** With `from`, a download returns at most {@link PIECE_BYTES_MAX} from that offset. */
export const ArchiveQuery = z.object({
  from: z.optional(z.coerce.number().check(z.minimum(0), z.maximum(ARCHIVE_BYTES_MAX))),
});

export const ModuleUploadQuery = z.object({
  /** Hashes of the pieces that were sent before, comma separated; the body is the last one. */
  pieces: z.optional(z.string().check(z.maxLength(65 * PIECES_MAX))),
  /** Comma separated; all nodes of the cluster when absent. */
  nodes: z.optional(z.string().check(z.maxLength(2048))),
  /** Refused as stale when the module has another version; 0 = must not exist. */
  seenVersion: z.optional(z.coerce.number().check(z.minimum(0), z.maximum(1e9))),
  /** Validates without storing. */
  dryRun: z.optional(z.enum(["true", "false"])),
});
export const ModuleUploadAnswer = z.object({
  module: ModuleEntry,
  warnings: z.array(z.string().check(z.maxLength(4000))).check(z.maxLength(100)),
  stored: z.boolean(),
  /** The version takes effect with the next restart of the whole module. */
  pending: z.optional(z.boolean()),
  /** The upload repeats the newest version, which is `module`. No version was added. */
  isUnchanged: z.optional(z.boolean()),
});
export type ModuleUploadAnswer = z.infer<typeof ModuleUploadAnswer>;

/** `PUT /v1/clusters/:c` creates or updates a cluster. */
export const ClusterRequest = z.object({
  networks: z.optional(z.array(Word).check(z.minLength(1), z.maxLength(8))),
  nodes: z.optional(z.array(ClusterNode).check(z.maxLength(NODES_MAX))),
  timers: z.optional(TimerProfile),
  /** Has no effect. Clients of 0.6.0 send it. */
  requireLiveTimers: z.optional(z.boolean()),
  tieBreaker: z.optional(TieBreaker),
  /** Changing the driver discards the previous driver's settings. */
  addressDriver: z.optional(AddressDriverKind),
  addressSettings: z.optional(AddressSettings),
  addressMoves: z.optional(AddressMoves),
  /** Such as `Sat,Sun 02:00-05:00 Europe/Berlin`. Null removes the window. */
  maintenanceWindow: z.optional(z.nullable(z.string().check(z.maxLength(200)))),
  /** Replaces the whole list. */
  endpoints: z.optional(Endpoints),
  /** The expected cluster version; 0 if the cluster must not exist yet. */
  seenVersion: z.optional(Count),
});
export type ClusterRequest = z.infer<typeof ClusterRequest>;

/** `GET /v1/clusters/:c/address-permissions`, in the cloud's format; null if none are needed. */
export const AddressPermissions = z.object({
  addressDriver: AddressDriverKind,
  permissions: z.nullable(z.record(z.string(), z.unknown())),
});
export type AddressPermissions = z.infer<typeof AddressPermissions>;

/** `cluster.xml` wrapped in JSON, so that operator routes share one content type. */
export const ClusterXml = z.object({
  xml: z.string().check(z.maxLength(262_144)),
  warnings: z.optional(z.array(Sentence)),
});
