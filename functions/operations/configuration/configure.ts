import { createHash } from "node:crypto";
import type {
  ClusterRequest,
  ClusterSettings,
  ModuleEntry,
  ModuleUploadAnswer,
} from "#model/contract/cluster/configuration.ts";
import { addressDriverOf } from "#model/contract/cluster/configuration.ts";
import { MODULES_MAX } from "#model/contract/common.ts";
import {
  type ApiFailure,
  failure,
  inFields,
  invalidField,
  malformedRequest,
} from "#model/contract/errors.ts";
import { parseWindow } from "#model/jobs/maintenance-window.ts";
import { hasMachineRuntime, isMachine } from "#model/machine/machine-status.ts";
import type { ModuleConfig } from "#model/module/config.ts";
import {
  addressesOf,
  conflictsWith,
  type NamedModule,
  nodeAddressConflict,
  unknownClusterReferences,
} from "#model/module/fit.ts";
import type { TimerProfile } from "#model/quorum/timers.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { refuseCloudChange } from "../../addresses/drivers/cloud-access.ts";
import { checkAddressSettings } from "../../addresses/drivers/cloud-drivers.ts";
import {
  changeCluster,
  changeClusterIfDifferent,
  type Draft,
  notifyCluster,
  settingsProblem,
} from "../../state/change-cluster.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { type ClusterRecord, EVERYWHERE } from "../../state/records.ts";
import { storeArchive } from "../../state/uploads/admit-upload.ts";
import { withinVersionQuota } from "../../state/uploads/quota.ts";
import { historyOf, newestOf, withUpload } from "../../state/versions/version-history.ts";
import { withNode } from "../machine/vacant-standby.ts";
import { divergenceRefusal, readProblems } from "../status/reported-problems.ts";
import { cloudAddressConflict } from "./cloud-address-conflict.ts";
import { cloudArpRefusal } from "./cloud-arp-refusal.ts";
import { creationRefusal } from "./creation-refusal.ts";
import { startedModules } from "./node-configuration.ts";
import { machineRefusal, publicDriverRefusal, releaseRefusal } from "./release-refusal.ts";
import { repeatedVersion } from "./repeated-upload.ts";
import { completeSecrets } from "./secret-parameters.ts";
import { playgroundRefusal } from "./support-refusal.ts";
import { type SystemRefusals, systemRefusal } from "./system-refusal.ts";

interface ValidatedModule {
  readonly mode: "mirror" | "farm" | "light";
  readonly warnings: readonly string[];
  readonly config: ModuleConfig;
  readonly refusals?: SystemRefusals;
}
/** Validates a .safe file as an agent would. Errors have the form `file:line:column: text`. */
export type ValidateModule = (
  bytes: Uint8Array,
  /** If given, `<heart>` must be compatible with this profile. */
  timers?: TimerProfile,
) => Promise<Result<ValidatedModule, readonly string[]>>;

const stale = (subject: string): ApiFailure =>
  failure("stale", `${subject} has changed since it was read`, "check the current state and retry");

/** Creates a cluster, or updates the settings that the request includes. */
export async function putCluster(
  cp: ControlPlane,
  clusterId: string,
  request: ClusterRequest,
  actor: string,
  validate: ValidateModule | null = null,
  isGlobalAdmin = true,
): Promise<Result<ClusterRecord, ApiFailure>> {
  const conflict = validate && (await settingsConflict(cp, validate, clusterId, request));
  if (conflict !== null) return err(conflict);
  const revoked = (await cp.deletedClusters.read(EVERYWHERE, clusterId))?.value.revoked;
  const changed = await changeClusterIfDifferent(cp, clusterId, (current) => {
    const settings = requestedSettings(clusterId, current, request, isGlobalAdmin);
    if (!settings.ok) return settings;
    const fresh = { modules: [], revoked, createdAtMs: cp.clock.nowMs() };
    return ok({ ...(current ?? fresh), settings: settings.value });
  });
  if (!changed.ok) return changed;
  const { cluster, isChanged } = changed.value;
  if (isChanged) {
    await cp.events.emit(clusterId, {
      kind: "configurationChanged",
      severity: "U",
      text: `cluster ${clusterId} configured (version ${cluster.version})`,
      actor,
    });
  }
  return ok(cluster);
}

/** The settings that {@link putCluster} would store. Stores nothing. */
export async function validateCluster(
  cp: ControlPlane,
  clusterId: string,
  request: ClusterRequest,
  validate: ValidateModule,
  isGlobalAdmin: boolean,
): Promise<Result<ClusterSettings, ApiFailure>> {
  const conflict = await settingsConflict(cp, validate, clusterId, request);
  if (conflict !== null) return err(conflict);
  const current = (await cp.clusters.read(EVERYWHERE, clusterId))?.value ?? null;
  return requestedSettings(clusterId, current, request, isGlobalAdmin);
}

const settingsConflict = async (
  cp: ControlPlane,
  validate: ValidateModule,
  clusterId: string,
  request: ClusterRequest,
): Promise<ApiFailure | null> =>
  (await releaseRefusal(cp, clusterId)) ??
  (await timerConflict(cp, validate, clusterId, request)) ??
  (await driverConflict(cp, validate, clusterId, request));

function requestedSettings(
  clusterId: string,
  current: ClusterRecord | null,
  request: ClusterRequest,
  isGlobalAdmin: boolean,
): Result<ClusterSettings, ApiFailure> {
  const { seenVersion, networks, nodes, timers, addressDriver, addressSettings } = request;
  if (seenVersion !== undefined && seenVersion !== (current?.version ?? 0)) {
    return err(stale(clusterId));
  }
  const before: ClusterSettings = current?.settings ?? {
    id: clusterId,
    networks: ["default"],
    nodes: [],
    timers: "default",
    tieBreaker: "auto",
    addressDriver: "arp",
  };
  const settings: ClusterSettings = {
    id: clusterId,
    networks: networks ?? before.networks,
    nodes: nodes ?? before.nodes,
    timers: timers ?? before.timers,
    addressDriver: addressDriver ?? before.addressDriver,
  };
  const isSameDriver = settings.addressDriver === before.addressDriver;
  const driverSettings = addressSettings ?? (isSameDriver ? before.addressSettings : undefined);
  if (driverSettings !== undefined) settings.addressSettings = driverSettings;
  const addressMoves = request.addressMoves ?? before.addressMoves;
  if (addressMoves !== undefined) settings.addressMoves = addressMoves;
  const tieBreaker = request.tieBreaker ?? before.tieBreaker;
  if (tieBreaker !== undefined) settings.tieBreaker = tieBreaker;
  const window = request.maintenanceWindow == null ? null : parseWindow(request.maintenanceWindow);
  if (window?.ok === false)
    return err(invalidField("maintenanceWindow", `invalid maintenance window: ${window.error}`));
  const windowText =
    request.maintenanceWindow === undefined ? before.maintenanceWindow : window?.value.text;
  if (windowText !== undefined) settings.maintenanceWindow = windowText;
  const endpoints = request.endpoints ?? before.endpoints;
  if (endpoints !== undefined) settings.endpoints = endpoints;
  const changesAddresses = addressDriver !== undefined || addressSettings !== undefined;
  const problem =
    (isGlobalAdmin ? null : refuseCloudChange(before, settings)) ??
    settingsProblem(settings, current?.modules ?? []) ??
    (request.endpoints === undefined ? cloudAddressConflict(before, settings) : null) ??
    (changesAddresses ? addressProblem(settings) : null);
  return problem === null ? ok(settings) : err(problem);
}

/** Refuses a timer profile that contradicts a module's `<heart>`. */
async function timerConflict(
  cp: ControlPlane,
  validate: ValidateModule,
  clusterId: string,
  { timers }: ClusterRequest,
): Promise<ApiFailure | null> {
  const current = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  if (timers === undefined || current === undefined || current.settings.timers === timers)
    return null;
  for (const { id, sha256 } of current.modules) {
    const archive = await cp.blobs.get(sha256);
    const validated = archive === null ? null : await validate(archive, timers);
    if (validated === null || validated.ok) continue;
    const text = `module ${id}: ${validated.error[0] ?? "unreadable"}`;
    return failure(
      "conflict",
      text,
      "change the module's <heart> settings, or keep the current profile",
    );
  }
  return null;
}

/** Refuses a change to the `arp` driver that would cut off a virtual IP on cloud VMs. */
async function driverConflict(
  cp: ControlPlane,
  validate: ValidateModule,
  clusterId: string,
  { addressDriver, addressSettings }: ClusterRequest,
): Promise<ApiFailure | null> {
  if (addressDriver === undefined && addressSettings === undefined) return null;
  const current = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  if (current === undefined) return null;
  const settings = {
    ...current.settings,
    ...(addressDriver && { addressDriver }),
    ...(addressSettings && { addressSettings }),
  };
  for (const { id: moduleId, sha256, nodes } of current.modules) {
    const usesArp = (cluster: ClusterSettings): boolean =>
      addressDriverOf(cluster, moduleId).driver === "arp";
    if (usesArp(current.settings) || !usesArp(settings)) continue;
    const config = await storedConfig(cp, validate, sha256);
    const [address] = config.ok ? addressesOf(config.value) : [];
    const refusal = await cloudArpRefusal(cp, settings, { moduleId, address, nodes });
    if (refusal !== null) return refusal;
  }
  return addressSettings === undefined ? null : await publicDriverRefusal(cp, settings);
}

function addressProblem({
  addressDriver,
  addressSettings,
  nodes,
}: ClusterSettings): ApiFailure | null {
  const names = nodes.map(({ id }) => id);
  const problems = checkAddressSettings(addressDriver, addressSettings, names);
  const [first, ...others] = problems;
  if (first === undefined) return null;
  const more = others.length === 0 ? "" : ` (and ${others.length} more)`;
  const fields = problems.map(({ text, setting }) => ({
    field: ["addressSettings", ...(setting?.path ?? [])].join("."),
    message: setting?.message ?? text,
  }));
  return {
    ...inFields(fields, malformedRequest(`${first.text}${more}`, first.remedy)),
    details: problems.map(({ text }) => text).slice(0, 60),
  };
}

export interface Upload {
  readonly moduleId: string;
  readonly bytes: Uint8Array;
  /** Null: all nodes of the cluster. */
  readonly nodes: readonly string[] | null;
  readonly seenVersion: number | null;
  readonly dryRun: boolean;
  readonly actor: string;
  /** Continues the text of the event. */
  readonly note?: string;
  /** Replaces that field of the module's history. */
  readonly listedPaths?: string[];
  /** A node of the module that is declared with it, if the cluster lacks it. */
  readonly vacantNode?: string | undefined;
}

/** Stores a .safe file without a review. A user's module changes through `changeModule` instead. */
export async function putModule(
  cp: ControlPlane,
  validate: ValidateModule,
  clusterId: string,
  upload: Upload,
): Promise<Result<ModuleUploadAnswer, ApiFailure>> {
  const cluster = (await cp.clusters.read(EVERYWHERE, clusterId))?.value;
  if (cluster === undefined) return err(failure("notFound", `cluster ${clusterId} not found`));
  const checked = await checkModule(cp, validate, cluster, upload);
  if (!checked.ok) return checked;
  return storeVersion(cp, cluster, { ...upload, bytes: checked.value.bytes }, checked.value);
}

/** Validates a .safe file against its cluster. `bytes` has the installed secrets added. */
export async function checkModule(
  cp: ControlPlane,
  validate: ValidateModule,
  cluster: ClusterRecord,
  upload: Upload,
): Promise<Result<ValidatedModule & { readonly bytes: Uint8Array }, ApiFailure>> {
  const { moduleId } = upload;
  const { settings } = cluster;
  const bytes = await completeSecrets(cp, cluster, moduleId, upload.bytes, upload.dryRun);
  if (!bytes.ok) return bytes;
  const validated = await validate(bytes.value, settings.timers);
  if (!validated.ok) {
    const [first = "unreadable"] = validated.error;
    const details = validated.error.slice(0, 60);
    return err({ ...failure("badModule", first, "correct the file"), details });
  }
  const nodes =
    upload.nodes ??
    cluster.modules.find(({ id }) => id === moduleId)?.nodes ??
    settings.nodes.map(({ id }) => id);
  const [address] = addressesOf(validated.value.config);
  const active = isMachine(validated.value.config)
    ? cluster.modules.find(({ id }) => id === moduleId)
    : undefined;
  const before = active && (await storedConfig(cp, validate, active.sha256));
  const refusal =
    (await releaseRefusal(cp, settings.id, nodes)) ??
    (before?.ok
      ? await creationRefusal(cp, settings.id, moduleId, before.value, validated.value.config)
      : null) ??
    (await playgroundRefusal(cp, settings.id, validated.value.config)) ??
    (await conflictOf(cp, validate, cluster, { id: moduleId, ...validated.value })) ??
    (await systemRefusal(cp, settings.id, nodes, validated.value.refusals)) ??
    (await cloudArpRefusal(cp, settings, { moduleId, address, nodes })) ??
    // An upgrade tries the new template while the nodes still have the old release.
    (hasMachineRuntime(validated.value.config) && !upload.dryRun
      ? await machineRefusal(cp, settings.id, nodes)
      : null);
  return refusal === null ? ok({ ...validated.value, bytes: bytes.value }) : err(refusal);
}

/** Unless `dryRun` is set, stores a checked file as the module's next version. */
export async function storeVersion(
  cp: ControlPlane,
  known: ClusterRecord,
  upload: Upload,
  validated: ValidatedModule,
): Promise<Result<ModuleUploadAnswer, ApiFailure>> {
  const clusterId = known.settings.id;
  const { moduleId, bytes, dryRun, actor, note } = upload;
  const sha256 = createHash("sha256").update(bytes).digest("hex");
  const { mode } = validated;
  let isStopped = !(await startedModules(cp, clusterId)).has(moduleId);
  const archive = { mode, sha256, uploadedAtMs: cp.clock.nowMs() };
  const decide = (current: ClusterRecord | null): Result<Draft, ApiFailure> =>
    current === null
      ? err(failure("notFound", `cluster ${clusterId} not found`))
      : addVersion(withNode(current, upload.vacantNode), upload, archive, isStopped);
  const installed = known.modules.find(({ id }) => id === moduleId);
  const repeated = await repeatedVersion(cp, known, upload, isStopped);
  if (repeated !== null) {
    // The first attempt may have stored the version and then failed, before it woke any node.
    if (!dryRun) notifyCluster(cp, clusterId, known);
    const pending = !known.modules.includes(repeated);
    const warnings = warningsOf(validated, known.settings);
    return ok({ module: repeated, warnings, stored: !dryRun, pending, isUnchanged: true });
  }
  // A stopped module takes the version at once, and a pending one could not be applied.
  if (installed !== undefined && installed.sha256 !== sha256) {
    const problems = await readProblems(cp, clusterId, installed);
    const refusal = divergenceRefusal(`install a version of ${moduleId}`, problems);
    if (refusal !== null) return err(refusal);
  }
  const planned = decide(known);
  if (!planned.ok) return planned;
  // Store the archive first, so that no node sees an entry whose archive is missing.
  const stored = dryRun ? planned : await storeArchive(cp, clusterId, sha256, bytes);
  if (!stored.ok) return stored;
  // Storing takes seconds on DynamoDB, and the module may have been started meanwhile.
  isStopped &&= !(await startedModules(cp, clusterId)).has(moduleId);
  const record = dryRun ? planned : await changeCluster(cp, clusterId, decide);
  if (!record.ok) return record;
  const active = record.value.modules.find(({ id }) => id === moduleId);
  if (active === undefined) return err(failure("internal", "the module was not stored"));
  const module = newestOf(record.value, active);
  const pending = module.version !== active.version;
  if (!dryRun) {
    await cp.events.emit(clusterId, {
      kind: "configurationChanged",
      severity: "U",
      moduleId,
      text: `module ${moduleId} version ${module.version}${pending ? " pending" : ""} on ${module.nodes.join(", ")}${note ? `: ${note}` : ""}`.slice(
        0,
        1000,
      ),
      actor,
      data: { version: module.version, sha256 },
    });
  }
  const warnings = warningsOf(validated, record.value.settings);
  return ok({ module, warnings, stored: !dryRun, pending });
}

const warningsOf = ({ config, warnings }: ValidatedModule, settings: ClusterSettings): string[] =>
  [
    ...unknownClusterReferences(config, settings).map((text) => `warning: ${text}`),
    ...warnings,
  ].slice(0, 100);

function addVersion(
  current: ClusterRecord,
  upload: Upload,
  archive: Pick<ModuleEntry, "mode" | "sha256" | "uploadedAtMs">,
  isStopped: boolean,
): Result<Draft, ApiFailure> {
  const { moduleId, seenVersion, listedPaths } = upload;
  const active = current.modules.find((module) => module.id === moduleId);
  const newest = active === undefined ? 0 : newestOf(current, active).version;
  if (seenVersion !== null && seenVersion !== newest) return err(stale(moduleId));
  const all = current.settings.nodes.map((node) => node.id);
  const nodes = [...(upload.nodes ?? active?.nodes ?? all)].sort();
  const problem = nodesProblem(moduleId, archive.mode, nodes, all);
  if (problem !== null) return err(problem);
  if (active === undefined && current.modules.length >= MODULES_MAX) {
    return err(failure("tooMany", `module limit reached (${MODULES_MAX} per cluster)`));
  }
  if (active !== undefined && !isStopped && nodesProblem(moduleId, active.mode, nodes, all)) {
    const text = `${moduleId} is running as a ${active.mode} module, which cannot use ${nodes.length} node(s)`;
    return err(failure("conflict", text, "stop the module, then install this version"));
  }
  // The quorum records name the pair, and the node that would leave may have the only current copy.
  if (
    active?.mode === "mirror" &&
    archive.mode === "mirror" &&
    nodes.some((node) => !active.nodes.includes(node))
  ) {
    const text = `mirror ${moduleId} is installed on ${active.nodes.join(" and ")}, and an installation cannot change its nodes`;
    const from = active.nodes.find((node) => !nodes.includes(node));
    const to = nodes.find((node) => !active.nodes.includes(node));
    const remedy = `move one node at a time: mirrorfarm module move ${moduleId} --from ${from} --to ${to}`;
    return err(failure("conflict", text, remedy));
  }
  const entry: ModuleEntry = {
    ...archive,
    id: moduleId,
    version: (active === undefined ? 0 : historyOf(current, active).highest) + 1,
    bytes: upload.bytes.byteLength,
    nodes,
    uploadedBy: upload.actor,
  };
  const removed = without(current.removed, moduleId);
  const { modules, versions: histories } = withUpload(current, entry, isStopped);
  const versions = histories?.map((history) =>
    history.moduleId === moduleId && listedPaths ? { ...history, listedPaths } : history,
  );
  return withinVersionQuota(current, { ...current, modules, versions, removed });
}

/** The configuration in a stored archive, or its first problem. */
export async function storedConfig(
  cp: ControlPlane,
  validate: ValidateModule,
  sha256: string,
  timers?: TimerProfile,
): Promise<Result<ModuleConfig, string>> {
  const archive = await cp.blobs.get(sha256);
  if (archive === null) return err("the module archive is missing");
  const validated = await validate(archive, timers);
  return validated.ok ? ok(validated.value.config) : err(validated.error[0] ?? "unreadable");
}

/** Revalidates a stored version, because the timers and other modules may have changed. */
export async function storedVersionProblem(
  cp: ControlPlane,
  validate: ValidateModule,
  cluster: ClusterRecord,
  { id, version, sha256 }: ModuleEntry,
): Promise<ApiFailure | null> {
  const config = await storedConfig(cp, validate, sha256, cluster.settings.timers);
  if (config.ok) return conflictOf(cp, validate, cluster, { id, config: config.value });
  const text = `version ${version} of ${id} cannot be applied: ${config.error}`;
  return failure("conflict", text, "install a corrected version");
}

/** Two modules must not share a replicated directory or an address. */
async function conflictOf(
  cp: ControlPlane,
  validate: ValidateModule,
  cluster: ClusterRecord,
  module: NamedModule,
): Promise<ApiFailure | null> {
  const taken = nodeAddressConflict(module.config, cluster.settings);
  if (taken) return failure("conflict", taken, "choose an address that no machine uses");
  const pending = cluster.versions?.flatMap((history) => history.pending ?? []) ?? [];
  for (const { id, sha256 } of [...cluster.modules, ...pending]) {
    const other = id === module.id ? null : await storedConfig(cp, validate, sha256);
    if (other?.ok !== true) continue;
    const [conflict] = conflictsWith(module, [{ id, config: other.value }]);
    if (conflict !== undefined) {
      const remedy = cluster.modules.some((known) => known.id === module.id)
        ? "change one of the modules to remove the conflict"
        : `this would add a module named ${module.id}; if it is a new version of ${id}, install it with --name ${id}`;
      return failure("conflict", conflict, remedy);
    }
  }
  return null;
}

export function nodesProblem(
  moduleId: string,
  mode: ModuleEntry["mode"],
  nodes: readonly string[],
  all: readonly string[],
): ApiFailure | null {
  const unknownNode = nodes.find((node) => !all.includes(node));
  if (unknownNode !== undefined)
    return invalidField("nodes", `${unknownNode} is not a node of the cluster`);
  if (new Set(nodes).size !== nodes.length)
    return invalidField("nodes", `duplicate node name in ${nodes.join(", ")}: list each node once`);
  const wanted = { mirror: "exactly two nodes", farm: "at least two nodes", light: "one node" };
  const isValidCount =
    (mode === "mirror" && nodes.length === 2) ||
    (mode === "farm" && nodes.length >= 2) ||
    (mode === "light" && nodes.length >= 1);
  if (isValidCount) return null;
  if (mode === "mirror" && nodes.length > 2) {
    const text =
      `a mirror needs exactly two nodes, but ${moduleId} would ` +
      `have ${nodes.length}: ${nodes.join(", ")}`;
    const pair = nodes.slice(0, 2).join(",");
    const remedy = `choose two: --nodes ${pair} (API: ?nodes=${pair}); the remaining nodes can run other modules`;
    return invalidField("nodes", text, remedy);
  }
  const text = `a ${mode} module needs ${wanted[mode]}, not ${nodes.length}`;
  return invalidField(
    "nodes",
    text,
    "select the nodes with --nodes node1,node2 (API: ?nodes=node1,node2)",
  );
}

const without = (names: readonly string[] = [], name: string): string[] =>
  names.filter((other) => other !== name);
