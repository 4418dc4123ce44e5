/** `GET /v1/export`: what `mirrorfarm export` reads of many clusters at once. Since 0.6.0. */
import * as z from "zod/mini";
import { ModuleName, Sha256Hex } from "../common.ts";
import { BackupTarget } from "../jobs/backups.ts";
import { PageQuery } from "../paging.ts";
import { ChannelList } from "../status/alerts.ts";
import { ClusterSnapshot } from "../status/snapshot.ts";

export const ExportQuery = z.extend(PageQuery, {
  /** Only these clusters, separated by commas. Since 0.7.0. */
  clusters: z.optional(z.string().check(z.maxLength(7_000))),
});
export type ExportQuery = z.infer<typeof ExportQuery>;

/** A module's newest version: the files that other clusters may share, and the rest. */
const ModuleContent = z.object({
  moduleId: ModuleName,
  /** A digest of the shared files. */
  source: Sha256Hex,
  /** The values, with masks for secrets, and the template's name. */
  own: z.array(z.object({ path: z.string(), mode: z.literal([0o644, 0o755]), base64: z.string() })),
  /** The files lack an edit that the nodes run. */
  isEditedAfterValues: z.boolean(),
});
export type ModuleContent = z.infer<typeof ModuleContent>;

const ExportedCluster = z.extend(
  z.pick(ClusterSnapshot, { clusterId: true, cluster: true, nodes: true, modules: true }),
  {
    backupTarget: z.nullable(BackupTarget),
    alerts: ChannelList,
    /** A module that is missing here must be downloaded. */
    contents: z.array(ModuleContent),
  },
);
export type ExportedCluster = z.infer<typeof ExportedCluster>;

export const ExportPage = z.object({
  /** In order of name, and only those in which the caller is an admin. */
  clusters: z.array(ExportedCluster),
  /** The shared files as .safe files in base64, by digest. Large ones must be downloaded. */
  sources: z.record(z.string(), z.string()),
  /** How many other clusters the caller can view. */
  withheld: z.int(),
  /** A page ends at its limit of size or time, so it may have fewer clusters than `limit`. */
  next: z.nullable(z.string()),
});
export type ExportPage = z.infer<typeof ExportPage>;
