/**
 * The evidence from which a protection plan is computed. An inspection describes running units, and
 * a survey describes what a node has of the paths, units, packages and accounts that they need.
 * Neither contains a command line, an environment, a file's content or a password hash.
 */

import * as z from "zod/mini";
import { Count, Sentence, Word } from "../common.ts";
import { DiscoverableTemplate, Installations } from "./installations.ts";
import { AbsolutePath, listOf, Port, UnitName } from "./protect-terms.ts";
import { JobTerms, Lacking, Needs } from "./standby.ts";

export const SIGHTINGS_MAX = 2_000;
export const SURVEY_ITEMS_MAX = 256;

const items = <Item extends z.ZodMiniType>(item: Item): z.ZodMiniArray<Item> =>
  listOf(item, SURVEY_ITEMS_MAX);
const Text = z.string().check(z.maxLength(4096));

export const ServicesQuestion = z.object({ kind: z.literal("services") });

export const InspectionQuestion = z.object({
  kind: z.literal("inspection"),
  units: listOf(UnitName, 16),
  add: listOf(AbsolutePath, 64),
});
export type InspectionQuestion = z.infer<typeof InspectionQuestion>;

/** One piece of evidence that the application uses a path. Ordered from strong to weak. */
export const SightingSource = z.enum([
  "added",
  "volume",
  "written",
  "unit-directory",
  "argument",
  "environment-file",
  "root",
  "working-directory",
  "named",
  "linked",
  "read",
  "login-home",
  "mail-spool",
  "home",
  "name",
  "package",
  "unit-file",
]);
export type SightingSource = z.infer<typeof SightingSource>;

export const Sighting = z.object({
  /** An existing path of the host, without symbolic links. */
  path: AbsolutePath,
  type: z.enum(["directory", "file"]),
  fileSystem: Word,
  source: SightingSource,
  /** The process, unit, file, package or account that the evidence comes from. */
  by: Text,
  /** A written file that the application keeps open or overwrites, instead of replacing it. */
  isInPlace: z.optional(z.boolean()),
});
export type Sighting = z.infer<typeof Sighting>;

/**
 * `own`: a package of the application has the path. `other`: only other packages have it.
 * `mixed`: an own directory in which another package has an entry.
 */
export const Ownership = z.enum(["own", "other", "mixed"]);
export type Ownership = z.infer<typeof Ownership>;

export const InspectedUnit = z.object({
  unit: Text,
  /** `companion`: another running service of the same package, or a unit that requires the application. */
  relation: z.enum(["listed", "companion", "related"]),
  reason: Sentence,
  exists: z.boolean(),
  isRunning: z.boolean(),
  /** The listed unit of which this one is a part. A part can run while that unit is inactive. */
  partOf: z.optional(Text),
  /** The application keeps serving without it. */
  isAuxiliary: z.optional(z.boolean()),
  processes: Count,
  refusal: z.nullable(z.object({ why: Sentence, instead: Sentence })),
});
export type InspectedUnit = z.infer<typeof InspectedUnit>;

export const Listener = z.object({
  protocol: z.enum(["tcp", "udp"]),
  /** `*` for all addresses of both families, `0.0.0.0` or `::` for those of one. */
  address: Word,
  port: Port,
  by: Text,
  /** The port's number occurs in the application's configuration or arguments. */
  isConfigured: z.boolean(),
  /** It belongs to an auxiliary unit. */
  isAuxiliary: z.optional(z.boolean()),
});
export type Listener = z.infer<typeof Listener>;

export const InspectedPackage = z.object({
  name: Word,
  version: Word,
  /** `sibling`: built from the same source as a main one. `library`: mapped by a process. */
  role: z.enum(["main", "sibling", "library"]),
});
export type InspectedPackage = z.infer<typeof InspectedPackage>;

export const LoginUser = z.object({
  name: Word,
  home: Text,
  /** Administers the node or is logged in, so the home directory must stay usable on both nodes. */
  isAdministrator: z.boolean(),
});
export type LoginUser = z.infer<typeof LoginUser>;

export const DockerFacts = z.object({
  /** The directories that are replicated as a whole. */
  stores: items(AbsolutePath),
  driver: Word,
  kernel: Text,
  isSwarm: z.boolean(),
  hasLiveRestore: z.optional(z.boolean()),
  /** The running containers whose restart policy does not start them with the daemon. */
  unrestarted: items(Text),
  /** A unit of the application starts containers itself. */
  hasClientUnit: z.optional(z.boolean()),
});
export type DockerFacts = z.infer<typeof DockerFacts>;

export const Inspection = z.object({
  hostname: Text,
  units: items(InspectedUnit),
  sightings: listOf(Sighting, SIGHTINGS_MAX),
  /** For the sighted paths and their parents. A path that is in no package is absent. */
  ownership: z.record(AbsolutePath, Ownership),
  listeners: items(Listener),
  packages: items(InspectedPackage),
  /** Programs that are in no package. */
  programs: items(AbsolutePath),
  images: items(Text),
  /** The names or ids that the units and their processes run as. */
  accounts: items(z.object({ kind: z.enum(["uid", "gid"]), key: Word, by: Text })),
  /** Whether the application can log in the node's users, or delivers their mail. */
  servesLoginUsers: z.boolean(),
  loginUsers: items(LoginUser),
  /** Where the configuration or the arguments contain the node's host name or an address of it. */
  mentions: items(z.object({ text: Word, by: Text })),
  installations: items(z.object({ template: DiscoverableTemplate, found: Installations })),
  /** Evidence that could not be gathered. */
  gaps: items(Sentence),
  /** Since 0.5.0. */
  needs: z.optional(Needs),
  /** Since 0.5.0, if Docker is a part of the application. */
  docker: z.optional(DockerFacts),
});
export type Inspection = z.infer<typeof Inspection>;

export const SurveyQuestion = z.object({
  kind: z.literal("survey"),
  /** With `hasOwners`, the accounts that own files there are reported too. */
  paths: items(z.object({ path: AbsolutePath, hasOwners: z.boolean() })),
  units: items(Text),
  packages: items(Word),
  programs: items(AbsolutePath),
  images: items(Text),
  /** Names or numeric ids. */
  users: listOf(Word, 4 * SURVEY_ITEMS_MAX),
  groups: listOf(Word, 4 * SURVEY_ITEMS_MAX),
  /** A virtual IP that the nodes would move by ARP. `probes`: look for a machine that has it. */
  vip: z.optional(z.object({ address: Word, probes: z.boolean() })),
  needs: z.optional(Needs),
  jobTerms: z.optional(JobTerms),
  /** How long to wait for the node's inventory. Since 0.6.0. */
  inventoryMs: z.optional(Count),
});
export type SurveyQuestion = z.infer<typeof SurveyQuestion>;

export const SurveyedPath = z.object({
  path: AbsolutePath,
  /** `other` includes a symbolic link. */
  type: z.enum(["directory", "file", "other", "missing"]),
  hasContent: z.boolean(),
  bytes: Count,
  /** False if the tree was too large to read in time. */
  isMeasured: z.boolean(),
  uids: items(Count),
  gids: items(Count),
  /** The mount point of the path's disk. */
  disk: AbsolutePath,
  freeBytes: Count,
  /** Mount points below the path. */
  mounts: items(AbsolutePath),
  /** Units, other than those of the question, that have a file there open for writing. */
  writers: items(Text),
  /** Why a file cannot be replicated on its own. Continues a sentence about its path. */
  unsuitability: z.optional(Text),
});
export type SurveyedPath = z.infer<typeof SurveyedPath>;

const SurveyedGroup = z.object({
  name: Word,
  id: Count,
  /** Units, other than those of the question, that have a process with this id. */
  usedBy: items(Text),
  /** False if one of them is a login session, or a service that the node needs. */
  isRestartable: z.boolean(),
});

export const SurveyedUser = z.extend(SurveyedGroup, {
  gid: Count,
  groups: items(Word),
  home: Text,
  shell: Text,
  hasPassword: z.boolean(),
});
export type SurveyedUser = z.infer<typeof SurveyedUser>;

export const SUMMARY_ITEMS_MAX = 5_000;

export const Survey = z.object({
  /** A digest of each package and tree in the node's inventory. Since 0.6.0. */
  inventory: z.optional(listOf(z.tuple([AbsolutePath, Word]), SUMMARY_ITEMS_MAX)),
  paths: items(SurveyedPath),
  /** Only those that exist. `digest` covers the settings of the unit file and its drop-ins. */
  units: items(
    z.object({
      unit: Text,
      isRunning: z.boolean(),
      isEnabled: z.optional(z.boolean()),
      digest: Word,
      /** The sandboxing options that a host name would leave relaxed on this node. */
      weakenedOptions: z.optional(items(Word)),
    }),
  ),
  /** The versions of those that are installed. */
  packages: z.record(Word, Word),
  missingImages: items(Text),
  /** The listeners of units other than those of the question. */
  listeners: z.optional(
    items(z.pick(Listener, { protocol: true, address: true, port: true, by: true })),
  ),
  /** Why the node cannot take the question's virtual IP. */
  vipError: z.optional(Sentence),
  /** Only for an application with images. `containers` have the restart policy `always`. */
  podmanRestart: z.optional(z.object({ isEnabled: z.boolean(), containers: items(Text) })),
  /** Of the question's needs. Since 0.5.0. */
  lacking: z.optional(Lacking),
  /** The scheduled jobs that match the question's terms, or that belong to no package. Since 0.6.0. */
  jobs: z.optional(
    items(
      z.object({
        path: AbsolutePath,
        digest: Word,
        /** Equal for a command with another schedule, and for timers of one name. */
        key: Word,
        namesApplication: z.boolean(),
        /** How the agent can keep the job from running. */
        guard: z.enum(["prefix", "dropIn", "none"]),
      }),
    ),
  ),
  users: listOf(SurveyedUser, 8 * SURVEY_ITEMS_MAX),
  /** Includes the groups of the users. */
  groups: listOf(SurveyedGroup, 8 * SURVEY_ITEMS_MAX),
});
export type Survey = z.infer<typeof Survey>;
