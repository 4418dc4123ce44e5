/** The files in which a project records its control plane, its stack and the progress of its commands. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod/mini";
import { decodeText } from "#model/module-file/decode-text.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { replaceFile } from "../../node-agent/cluster/operator-files.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { findRegistrations } from "./stack-outputs.ts";

export const PROGRESS_FILE = "progress.json";
const Names = z.array(z.string());

/** What the cloud cannot tell a command that is repeated. */
const Progress = z.object({
  /** The nodes that still need a new VM, and the `--replace` option that asked for them. */
  replace: z.optional(z.object({ nodes: Names, option: z.optional(z.string()) })),
  /** The modules that `cluster stop` has stopped. */
  parked: z.optional(Names),
  /** The cluster has been deleted from the control plane, so its name may belong to another. */
  isUnregistered: z.optional(z.boolean()),
  /** A deleted AWS stack, and what it has left. */
  stack: z.optional(z.object({ id: z.string(), volumes: Names, buckets: Names })),
});
export type Progress = z.infer<typeof Progress>;

export class ProjectDirectory {
  readonly directory: string;
  readonly #cluster: string;

  constructor(directory: string, cluster: string) {
    this.directory = directory;
    this.#cluster = cluster;
  }

  #json(name: string): unknown {
    const file = join(this.directory, name);
    return existsSync(file) ? parseJson(decodeText(readFileSync(file)) ?? "") : {};
  }

  get caFingerprint(): string {
    return String(Object(this.#json("control-plane.json")).caFingerprint);
  }

  /** As deployed, in case the user has renamed the stack. */
  get stackName(): string {
    const own = Object.entries(Object(this.#json("outputs.json"))).find(([, outputs]) =>
      findRegistrations(JSON.stringify(outputs)).some(({ cluster }) => cluster === this.#cluster),
    );
    return own?.[0] ?? `mirrorfarm-cluster-${this.#cluster}`;
  }

  get progress(): Progress {
    const progress = Progress.safeParse(this.#json(PROGRESS_FILE));
    if (progress.success) return progress.data;
    throw new CliError(EXIT.conflict, `${join(this.directory, PROGRESS_FILE)} is invalid`);
  }

  /** Such a project still names the disks and backups that its cluster has left. */
  requireNotDestroyed(): void {
    if (this.progress.isUnregistered !== true) return;
    throw new CliError(
      EXIT.conflict,
      `the cluster of ${this.directory} was destroyed`,
      "choose another directory, and keep this one until you have deleted its data and backups",
    );
  }

  /** Throws if the nodes of a deployed CloudFormation template belong to another control plane. */
  requireOwnTemplate(template: string, remedy: string): void {
    if (template.includes(this.caFingerprint)) return;
    const problem = `the stack ${this.stackName} belongs to another control plane`;
    throw new CliError(EXIT.conflict, problem, remedy);
  }

  saveProgress(change: Progress): void {
    this.write(PROGRESS_FILE, `${JSON.stringify({ ...this.progress, ...change }, null, 2)}\n`);
  }

  write(name: string, text: string): void {
    replaceFile(join(this.directory, name), text, { flush: true });
  }
}
