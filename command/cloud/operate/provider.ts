/** The cloud resources of one cluster, as `cluster update`, `stop`, `start` and `destroy` act on them. */
import type { Registration } from "#model/contract/cluster/provisioning.ts";
import { CliError, EXIT } from "../../shared/exit.ts";

/** What a plan does to the nodes. */
export type Changes = {
  /** The nodes without a VM. */
  readonly create: readonly string[];
  readonly remove: readonly string[];
  readonly restart: readonly string[];
  readonly replace: readonly string[];
  /** The data disks of removed nodes. */
  readonly deletedDisks: readonly string[];
  /** The sizes of all VMs after the update. */
  readonly vmSizes: readonly string[];
  /** The smallest data disk after the update; null without any. */
  readonly diskGb: number | null;
};

export type Deletion = { readonly data: boolean; readonly backups: boolean };

export interface Provider {
  /** As deployed; null if nothing is. */
  registration(): Promise<Registration | null>;
  /** Shows the changes, and makes none. Throws if they are unsafe. */
  plan(): Promise<Changes>;
  /** Forgets a plan that will not be applied. */
  discard(): Promise<void>;
  /** Applies the part of the plan that stops no VM of a remaining node. */
  applyShared(): Promise<void>;
  /**
   * After `applyShared` has failed, deletes what it has created for these new nodes, which the
   * project must no longer have. Absent if the cloud rolls back by itself.
   */
  removeAdded?(nodes: readonly string[]): Promise<void>;
  /** Brings one VM to the planned size, or replaces it. */
  changeVm(node: string, isReplaced: boolean): Promise<void>;
  finish(): Promise<void>;
  /** Does nothing to a VM that is already in that state. */
  setPower(nodes: readonly string[], isOn: boolean): Promise<void>;
  /** Shows what `destroy` deletes, and changes nothing. False without resources or a record of their deletion. */
  planDestroy(deletion: Deletion): Promise<boolean>;
  /** Returns the resources that are still billed. */
  destroy(deletion: Deletion): Promise<readonly string[]>;
}

export const unsafePlan = (reason: string, remedy = "undo that change in the project"): CliError =>
  new CliError(EXIT.refused, `the plan ${reason}`, remedy);

export const shrinksDisk = (name: string, fromGb: number): CliError =>
  unsafePlan(`would shrink the data disk ${name}`, `use a size of at least ${fromGb} GB`);
