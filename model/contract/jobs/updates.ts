/** Update jobs. The control plane moves the roles, and the CLI, which has the cloud credentials, changes the VMs. */
import * as z from "zod/mini";
import { Count, ModuleName, NODES_MAX, NodeName, Sentence, UnixMs } from "../common.ts";

/** Where the VMs of a cloud project mount their data disk. */
export const DATA_DISK_PATH = "/data";

const Nodes = z.array(NodeName).check(z.maxLength(NODES_MAX));

const Changes = z.object({
  /** The nodes whose VMs restart. */
  restart: Nodes,
  /** The nodes that get a new VM, which keeps the data disk. */
  replace: Nodes,
  /** The size of the data disks, to which their file systems grow. */
  diskBytes: z.optional(Count),
});

export const UpdateRequest = z.extend(Changes, { dryRun: z.optional(z.boolean()) });
export type UpdateRequest = z.infer<typeof UpdateRequest>;

const MachineResult = z.object({ node: NodeName, isDone: z.boolean(), text: Sentence });

/** The CLI sends this regularly, with a result once it has changed a VM. */
export const UpdateProgress = z.object({ result: z.optional(MachineResult) });
export type UpdateProgress = z.infer<typeof UpdateProgress>;

export const UpdateSettings = z.extend(Changes, {
  /** When the CLI last sent its progress. */
  seenAtMs: UnixMs,
  results: z.array(z.extend(MachineResult, { atMs: UnixMs })).check(z.maxLength(NODES_MAX)),
});
export type UpdateSettings = z.infer<typeof UpdateSettings>;

export const DiskOrder = z.discriminatedUnion("kind", [
  z.object({ kind: z.literal("growDataDisk") }),
  z.object({ kind: z.literal("saveHandover"), moduleId: ModuleName }),
]);

/** The size of the device that the file system now fills; null if the node has no data disk. */
export const GrownDisk = z.object({ bytes: z.nullable(Count) });
export type GrownDisk = z.infer<typeof GrownDisk>;

/** Must fit one DynamoDB item. */
export const PROJECT_COPY_CHARACTERS_MAX = 300_000;

/** The files of a cluster's cloud project, by path: JSON, gzipped, in base64. */
export const ProjectCopy = z.object({
  content: z.string().check(z.maxLength(PROJECT_COPY_CHARACTERS_MAX)),
});
export type ProjectCopy = z.infer<typeof ProjectCopy>;

export const ProjectAuthor = z.object({
  /** As in the audit log. */
  actor: Sentence,
  atMs: UnixMs,
  /** False for an admin of only some clusters. */
  isGlobalAdmin: z.boolean(),
});

export const StoredProject = z.extend(ProjectCopy, {
  /** Absent if release 0.4.0 stored the copy. `isCaller`: it was stored with the calling API key. */
  changedBy: z.optional(z.extend(ProjectAuthor, { isCaller: z.boolean() })),
});
export type StoredProject = z.infer<typeof StoredProject>;
