/** Changes the resources of an Azure or Google Cloud project. Each plan is checked before it is applied. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Registration } from "#model/contract/cluster/provisioning.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import { findTerraform, runStep } from "../deploy-tools.ts";
import type { Project } from "./project.ts";
import { ownRegistration } from "./project.ts";
import type { Changes, Deletion, Provider } from "./provider.ts";
import {
  GUARD_ENVIRONMENT,
  type Overrides,
  setGuard,
  setOverrides,
} from "./terraform-overrides.ts";
import {
  changesIn,
  createdAddresses,
  destroyTargets,
  isBootDisk,
  isBucket,
  isDataDisk,
  isKept,
  isVm,
  nodeOf,
  type ResourceChange,
  requireKept,
  requireOnly,
  requireOnlyDeleted,
  requireSameDisks,
  resourcesIn,
  type StoredResource,
  summarize,
  vmSizeOf,
} from "./terraform-plan.ts";
import { removePolicyOverrides, writePolicyOverrides } from "./terraform-policies.ts";
import { deleteFailedVms, saveVmConsoles } from "./terraform-vms.ts";

const PLAN_FILE = "mirrorfarm.tfplan";
/** The tool of a killed command keeps running, and holds the lock until it has finished. */
const OPTIONS = ["-input=false", "-lock-timeout=20m"];

const typeAndName = ({ type, name }: { type: string; name: string }): string => `${type}.${name}`;
const isEmpty = (changes: readonly ResourceChange[]): boolean =>
  changes.every(({ change }) => change.actions.join() === "no-op");

export class TerraformProvider implements Provider {
  readonly #project: Project;
  readonly #program: string;
  #isInitialized = false;
  /** The complete plan. */
  #planned: readonly ResourceChange[] = [];
  /** The size that each VM keeps until its turn. */
  #sizes: Record<string, string> = {};
  #removed: readonly string[] = [];
  #hasChangedVm = false;

  constructor(project: Project) {
    this.#project = project;
    this.#program = findTerraform(project.session.environment);
  }

  async #run(args: readonly string[], isCaptured = false): Promise<string> {
    if (!this.#isInitialized) {
      this.#isInitialized = true;
      // Those of a killed command may name a resource that the user has removed since.
      removePolicyOverrides(this.#project);
      await this.#run(["init", "-input=false"], true);
    }
    const { directory, session } = this.#project;
    return runStep(
      { name: `${this.#program} ${args[0]}`, file: this.#program, args, isCaptured },
      directory,
      { ...session.environment, ...GUARD_ENVIRONMENT, TF_IN_AUTOMATION: "1" },
    );
  }

  async #state(): Promise<StoredResource[]> {
    return resourcesIn(JSON.parse(await this.#run(["show", "-json"], true)));
  }

  async #plan(
    overrides: Overrides | null,
    options: readonly string[] = [],
    isShown = false,
  ): Promise<ResourceChange[]> {
    setOverrides(this.#project, overrides);
    writePolicyOverrides(this.#project);
    await this.#run(["plan", ...OPTIONS, `-out=${PLAN_FILE}`, ...options], !isShown);
    return changesIn(JSON.parse(await this.#run(["show", "-json", PLAN_FILE], true)));
  }

  async #apply(): Promise<void> {
    try {
      await this.#run(["apply", ...OPTIONS, "-compact-warnings", PLAN_FILE]);
    } catch (error) {
      await deleteFailedVms(this.#project, () => this.#state());
      throw error;
    }
  }

  async registration(): Promise<Registration | null> {
    return ownRegistration(this.#project, await this.#run(["output", "-json"], true));
  }

  /** Without `prevent_destroy`, a plan can show the removal of a node. `summarize` protects the disks. */
  get #overrides(): Overrides {
    const disk = this.#project.choices.cloud === "gcp" ? "google_compute" : "azurerm_managed";
    return { unprotected: [`${disk}_disk.data`] };
  }

  async plan(): Promise<Changes> {
    this.#planned = await this.#plan(this.#overrides, [], true);
    const changes = summarize(this.#planned);
    this.#removed = changes.remove;
    const vms = this.#planned.filter((entry) => isVm(entry) && entry.change.before !== null);
    this.#sizes = Object.fromEntries(vms.map((vm) => [nodeOf(vm), vmSizeOf(vm.change.before)]));
    if (changes.restart.length + changes.replace.length > 0)
      requireOnly(await this.#plan({ ...this.#overrides, sizes: this.#sizes }), this.#removed);
    return changes;
  }

  async discard(): Promise<void> {
    setOverrides(this.#project, null);
    removePolicyOverrides(this.#project);
    rmSync(join(this.#project.directory, PLAN_FILE), { force: true });
  }

  /** Applies the last plan, in which all VMs keep their size. */
  async applyShared(): Promise<void> {
    if (isEmpty(this.#planned)) return;
    await this.#detachRemoved();
    await this.#apply();
  }

  async removeAdded(nodes: readonly string[]): Promise<void> {
    const created = createdAddresses(this.#planned);
    await saveVmConsoles(this.#project, () => this.#state(), nodes);
    this.#planned = await this.#plan({ ...this.#overrides, sizes: this.#sizes });
    requireOnly(this.#planned, nodes);
    requireOnlyDeleted(this.#planned, created);
    this.#removed = nodes;
    await this.applyShared();
  }

  /** Terraform would delete a node's group before it has updated the backend service that uses it. */
  async #detachRemoved(): Promise<void> {
    const removed = this.#removed;
    const isAttached = this.#planned.some(
      ({ type, change }) => type.endsWith("_backend_service") && change.actions.includes("update"),
    );
    if (removed.length === 0 || !isAttached) return;
    const vms = this.#planned.filter(isVm);
    const zones = Object.fromEntries(
      vms.map((vm) => [nodeOf(vm), (vm.change.before ?? vm.change.after)?.["zone"]]),
    );
    const overrides = { ...this.#overrides, sizes: this.#sizes };
    requireOnly(await this.#plan({ ...overrides, detached: { zones, removed } }), removed);
    await this.#apply();
    requireOnly(await this.#plan(overrides), removed);
  }

  async changeVm(node: string, isReplaced: boolean): Promise<void> {
    const own = this.#planned.filter(
      (entry) => nodeOf(entry) === node && (isVm(entry) || isBootDisk(entry)),
    );
    const vm = own.find(isVm);
    if (vm !== undefined) this.#sizes[node] = vmSizeOf(vm.change.after);
    const options = isReplaced ? own.map(({ address }) => `-replace=${address}`) : [];
    this.#hasChangedVm = true;
    requireOnly(await this.#plan({ sizes: this.#sizes, mayStopVm: true }, options), [node]);
    await this.#apply();
  }

  async finish(): Promise<void> {
    if (this.#hasChangedVm) {
      const changes = await this.#plan(null);
      requireOnly(changes, []);
      if (!isEmpty(changes)) await this.#apply();
    }
    await this.discard();
  }

  async setPower(nodes: readonly string[], isOn: boolean): Promise<void> {
    const { directory, session, choices } = this.#project;
    const vms = (await this.#state()).filter((vm) => isVm(vm) && nodes.includes(nodeOf(vm)));
    for (const { values } of vms) {
      // On Azure, a VM that is only stopped is still billed.
      const [file = "", ...args] =
        choices.cloud === "azure"
          ? ["az", "vm", isOn ? "start" : "deallocate", "--ids", String(values["id"])]
          : [
              "gcloud",
              "compute",
              "instances",
              isOn ? "start" : "stop",
              String(values["self_link"]),
            ];
      await runStep({ name: file, file, args }, directory, session.environment).catch(
        (error: unknown) => {
          if (error instanceof CliError) throw error;
          const remedy = `install ${file} and sign in, then repeat this command`;
          throw new CliError(EXIT.notFound, `cannot run ${file}`, remedy);
        },
      );
    }
  }

  /** False if nothing is left to delete. */
  async #planDestroy(deletion: Deletion, isShown: boolean): Promise<boolean> {
    const state = await this.#state();
    const targets = destroyTargets(state, deletion);
    if (targets.length === 0) return false;
    const selection = targets.length < state.length ? targets.map((one) => `-target=${one}`) : [];
    const options = ["-destroy", "-compact-warnings", ...selection];
    const changes = await this.#plan(overridesFor(state, deletion), options, isShown);
    requireKept(changes, deletion);
    requireSameDisks(state, changes);
    return true;
  }

  async planDestroy(deletion: Deletion): Promise<boolean> {
    return (
      (await this.#planDestroy(deletion, true)) ||
      this.#project.progress.isUnregistered === true ||
      (await this.#state()).length > 0
    );
  }

  async destroy(deletion: Deletion): Promise<readonly string[]> {
    setGuard(this.#project, "This cluster was destroyed. Create a new one in another directory.");
    const state = await this.#state();
    const buckets = state.filter(({ type }) => type === "google_storage_bucket");
    if (deletion.backups && buckets.length > 0) {
      // The provider empties a bucket only if the state has `force_destroy`.
      const targets = buckets.map(({ address }) => `-target=${address}`);
      requireKept(await this.#plan(overridesFor(state, deletion), targets), deletion);
      await this.#apply();
    }
    if (await this.#planDestroy(deletion, false)) await this.#apply();
    await this.discard();
    return (await this.#state()).flatMap((resource) => {
      const name = String(resource.values["name"]);
      if (isDataDisk(resource)) return `data disk ${name}`;
      return isBucket(resource) && !resource.type.endsWith("container") ? `backups ${name}` : [];
    });
  }
}

/** An override needs a resource of that name in the module, so the user's own stay protected. */
const overridesFor = (state: readonly StoredResource[], deletion: Deletion): Overrides => ({
  unprotected: state
    .filter((resource) => isDataDisk(resource) || isBucket(resource))
    .filter((resource) => resource.address.startsWith("module."))
    // The plan of a targeted deletion trips over a protected disk whose node has been removed.
    .filter((resource) => isDataDisk(resource) || !isKept(resource, deletion))
    .filter(({ name }) => ["data", "backup"].includes(name))
    .map(typeAndName),
});
