/** Moving all that runs on a node into a machine: the nodes' evidence, and the plan's section. */
import * as z from "zod/mini";
import { Address, Count, ExactText, NodeName, Sentence, Word } from "../common.ts";
import { AbsolutePath, listOf, Port, UnitName } from "./protect-terms.ts";

export const MACHINE_UNITS_MAX = 2_000;
export const MACHINE_ITEMS_MAX = 256;

const Units = listOf(UnitName, MACHINE_UNITS_MAX);
const Paths = listOf(AbsolutePath, MACHINE_ITEMS_MAX);
const Texts = listOf(Sentence, MACHINE_ITEMS_MAX);

export const MachineQuestion = z.object({
  kind: z.literal("machine"),
  /** The directory of the machine's disk. */
  data: AbsolutePath,
  /** Present for the node whose system moves: the paths that stay with it. */
  leftOut: z.optional(Paths),
  /** The system that moves is that of this connected server, and not the node's. */
  from: z.optional(Address),
  /** Present with the driver `arp`. `peers` are the other node's addresses. */
  vip: z.optional(
    z.object({
      address: Word,
      probes: z.boolean(),
      peers: z.optional(listOf(Word, 16)),
      address6: z.optional(Word),
    }),
  ),
});
export type MachineQuestion = z.infer<typeof MachineQuestion>;

/** Lets the server with this address connect to the node, for an hour. */
export const InviteOrder = z.object({
  kind: z.literal("invite"),
  address: Address,
  isCloudVm: z.optional(z.boolean()),
});
export const SourceQuestion = z.object({ kind: z.literal("source"), address: Address });
export const SourceState = z.object({ isConnected: z.boolean() });
export type SourceState = z.infer<typeof SourceState>;

/** Since 0.7.0. A server that is to move into a machine on `node`, which is by default the cluster's first. */
export const SourceRequest = z.object({
  address: z.ipv4(),
  node: z.optional(NodeName),
  isCloudVm: z.optional(z.boolean()),
});
export type SourceRequest = z.infer<typeof SourceRequest>;

/** `command` is the line to run on the server. It contains a secret. */
export const SourceInvitation = z.object({ node: NodeName, command: ExactText });
export type SourceInvitation = z.infer<typeof SourceInvitation>;

const Routes = listOf(z.object({ to: Word, via: z.nullable(Word) }), MACHINE_ITEMS_MAX);

export const SystemUnit = z.object({
  unit: UnitName,
  isRunning: z.boolean(),
  /** `boot`: the default target leads to it. `demand`: D-Bus, a connection or a login starts it. */
  start: z.enum(["boot", "demand", "manual", "transient"]),
  isEnabled: z.boolean(),
  /** A stage of the boot before basic.target needs it. */
  isEarly: z.boolean(),
  /** A module controls it, or has retired it. */
  isClaimed: z.boolean(),
  /** Since 0.7.0. No package has a unit of this name. */
  isLocal: z.optional(z.boolean()),
  /** Since 0.7.0. A condition in its file keeps it from running in a machine. */
  excludesContainers: z.optional(z.boolean()),
  /** Since 0.7.0. The programs that it has started, but that are no part of it. */
  guests: z.optional(Texts),
  /** A lingering user's manager, or the name server that the node's resolv.conf points to. */
  role: z.optional(z.enum(["lingering", "resolver"])),
  triggers: Units,
  /** The units whose stop also stops it. For a scope: those that have started its processes. */
  needs: z.optional(Units),
});
export type SystemUnit = z.infer<typeof SystemUnit>;

export const SystemListener = z.object({
  protocol: z.enum(["tcp", "udp"]),
  address: Word,
  port: Port,
  /** Empty if the process belongs to no unit. */
  unit: z.string(),
  program: z.string(),
});
export type SystemListener = z.infer<typeof SystemListener>;

export const RunningSystem = z.object({
  units: listOf(SystemUnit, MACHINE_UNITS_MAX),
  listeners: listOf(SystemListener, MACHINE_UNITS_MAX),
});
export type RunningSystem = z.infer<typeof RunningSystem>;

const UnitDetails = listOf(z.object({ unit: z.string(), text: Sentence }), MACHINE_UNITS_MAX);

export const SourceSurvey = z.extend(RunningSystem, {
  /** Of the interface with the default route, or with `from`. `address` has its prefix length. */
  network: z.nullable(z.object({ interface: Word, address: Word, mac: Word })),
  /** DHCP has assigned an address of that interface. */
  isLeased: z.optional(z.boolean()),
  routes: z.optional(Routes),
  otherAddresses: Texts,
  /** The mount points of the file systems that the machine's disk replaces. */
  disks: Paths,
  encryptedDisks: Paths,
  snapCommands: Texts,
  enforcesSelinux: z.boolean(),
  /** Mounts that the machine will lack. */
  lostMounts: Paths,
  usedBytes: Count,
  files: Count,
  devices: UnitDetails,
  confined: UnitDetails,
  /** Processes that have left their login session's terminal. */
  daemons: UnitDetails,
  /** The node's global IPv6 addresses on that interface, and the multicast groups that its programs have joined there. */
  ipv6Addresses: Texts,
  multicastGroups: Texts,
  docker: z.optional(z.object({ unrestarted: Texts, hasLiveRestore: z.boolean() })),
});
export type SourceSurvey = z.infer<typeof SourceSurvey>;

export const MachineSurvey = z.object({
  hostname: Word,
  hasCgroup2: z.boolean(),
  /** The markers of the machines into which this node's services have moved. */
  markers: Paths,
  data: z.object({
    freeBytes: Count,
    entries: Texts,
    /** A step of the path that is a link, or that another account can change. */
    unsafe: z.optional(AbsolutePath),
    isEncrypted: z.boolean(),
  }),
  routes: Routes,
  missingPackages: listOf(Word, 8),
  canInstall: z.boolean(),
  vipError: z.optional(Sentence),
  /** The network of the virtual IP carries the frames of a MAC address that is not the node's. */
  admitsMac: z.optional(z.boolean()),
  source: z.optional(SourceSurvey),
});
export type MachineSurvey = z.infer<typeof MachineSurvey>;

/** What the job's orders need. */
export const MachineSettings = z.object({
  data: AbsolutePath,
  sizeBytes: Count,
  leftOut: Paths,
  /** Units that stay with the node, besides those that always do. */
  kept: Units,
  /** Since 0.7.0. The address of the server that moves, unless that is the primary itself. */
  from: z.optional(Address),
  /** Since 0.7.0. That server keeps its private address, and only its cloud stops it. */
  isCloudVm: z.optional(z.boolean()),
  /** Since 0.7.0. No VM has joined as the standby, so the job ends once the primary serves. */
  isAlone: z.optional(z.boolean()),
});
export type MachineSettings = z.infer<typeof MachineSettings>;

const OnNodes = <Value extends z.ZodMiniType>(value: Value) =>
  z.object({ primary: value, standby: value });

export const PlannedMachine = z.extend(MachineSettings, {
  disks: Paths,
  usedBytes: Count,
  freeBytes: OnNodes(Count),
  install: OnNodes(z.array(Word)),
  /** Masked in the machine. */
  staying: Units,
  /** They run, but no boot would start them. The machine enables them. */
  enabled: Units,
  /** Since 0.7.0. How clients reach the machine: see `NodeNetwork`. */
  delivery: z.optional(z.enum(["direct", "arp", "cloud", "inboundOnly"])),
});
export type PlannedMachine = z.infer<typeof PlannedMachine>;
