/** Sends a declared module to the control plane, which compares and validates it. Nothing is restarted. */
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { newModuleValues } from "#model/health/probe-setting.ts";
import { type Claims, claimConflicts } from "#model/module/fit.ts";
import type { Values } from "#model/module/parameters/values.ts";
import { differenceLines, droppedLine, valueLine } from "#model/module-file/difference-text.ts";
import { parametersOf } from "#model/module-file/module-parameters.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { routedAddressOf } from "#model/states/address-gap.ts";
import { needsDiscovery } from "../../module/discovered-values.ts";
import { type ChangeAnswer, commitChange, previewChange } from "../../module/module-change.ts";
import type { Proposal } from "../../module/proposal.ts";
import { applyCommand } from "../../module/start-installed.ts";
import { CliError, InvalidModule } from "../../shared/exit.ts";
import type { DeclaredModule } from "../file/declaration.ts";
import { difference, type Execution, FileMistake } from "./change.ts";
import type { ClusterReader } from "./cluster-reader.ts";
import {
  EDIT_AT_RISK,
  findSource,
  type InstalledModule,
  type ModuleSource,
} from "./module-source.ts";
import { type DeclaredValues, declaredValues, valueMistake } from "./module-values.ts";
import type { ClusterScope, PlannedCluster } from "./settings.ts";

/** A module once the plan is applied. */
export interface PlannedModule extends Pick<ModuleEntry, "mode" | "nodes"> {
  readonly waitsFor?: string | undefined;
}

interface Subject {
  readonly scope: ClusterScope;
  readonly cluster: PlannedCluster;
  readonly id: string;
  readonly declared: DeclaredModule;
  readonly installed: InstalledModule | null;
}

/** Undefined if all of these nodes report. */
export function missingNodes(
  { live }: PlannedCluster,
  nodes: readonly string[],
): string | undefined {
  const absent = nodes.filter((id) => live?.nodes.find((node) => node.id === id)?.silent !== false);
  return absent.length === 0 ? undefined : `${absent.join(" and ")} to join and report`;
}

/** A node that the list omits keeps the module. */
function nodesOf({ scope, cluster, id, declared, installed }: Subject): string[] {
  const all = cluster.settings.nodes.map((node) => node.id);
  const current = installed?.view.configuration.nodes;
  for (const key of ["nodes", "dataFrom"] as const) {
    const unknown = [declared[key] ?? []].flat().find((node) => !all.includes(node));
    if (unknown !== undefined)
      throw new FileMistake(["modules", id, key], `${unknown} is not a node of the cluster`);
  }
  const kept = current?.filter((node) => declared.nodes?.includes(node) === false) ?? [];
  if (kept.length > 0) {
    const command = `module set ${id} --nodes ${declared.nodes?.join()}`;
    scope.addRemoval(`module ${id} on ${kept.join(", ")}`, command);
  }
  return [...new Set([...(current ?? []), ...(declared.nodes ?? current ?? all)])].sort();
}

/** What `module create` would add to the declared values. `found` comes from a search of the nodes. */
async function templateValues(
  { scope, cluster, id: m, declared }: Subject,
  { template, files }: ModuleSource & { readonly template: string },
  { values }: DeclaredValues,
  searched: string[] | null,
): Promise<{ initial: Values; found: Values }> {
  const parameters = parametersOf(files);
  const initial = new Map(newModuleValues(parameters));
  const vip = routedAddressOf(cluster.settings, m);
  if (vip !== undefined && parameters.some(({ name }) => name === "vip")) initial.set("vip", vip);
  if (searched === null) return { initial, found: new Map() };
  const { dataFrom } = declared;
  const body = {
    base: { template },
    values: Object.fromEntries(values),
    nodes: searched,
    dataFrom,
  };
  const { discovery } = await scope.api.call(moduleApi.validateDraft, { m, body }, 30_000);
  if (discovery?.conflict) throw new FileMistake(["modules", m], discovery.conflict);
  for (const note of discovery?.notes ?? []) scope.note(`module ${m}: ${note}`);
  return { initial, found: new Map(Object.entries(discovery?.values ?? {})) };
}

/** Points a refusal at the line that causes it. */
function preview({ scope, id, installed }: Subject, proposal: Proposal, declared: DeclaredValues) {
  return previewChange(scope.session, proposal).catch((error: unknown) => {
    if (error instanceof InvalidModule) throw valueMistake(id, error, declared);
    if (!(error instanceof CliError && error.fields.some(({ field }) => field === "nodes")))
      throw error;
    const isMove = installed?.view.configuration.mode === "mirror";
    const text = isMove
      ? "a mirror changes its nodes only with mirrorfarm module move"
      : error.message;
    throw new FileMistake(["modules", id, "nodes"], text);
  });
}

async function reportNextStep(
  { scope, id, declared, installed }: Subject,
  { module, pending, warnings }: ChangeAnswer,
  execution: Execution,
): Promise<void> {
  const cli = `mirrorfarm --cluster ${scope.cluster}`;
  for (const warning of warnings) scope.session.terminal.err(`${scope.cluster}: ${warning}`);
  if (pending) {
    const command = (await applyCommand(scope.session, id)).replace("mirrorfarm", cli);
    execution.restart({ cluster: scope.cluster ?? "", moduleId: id, command });
  }
  if (installed !== null) return;
  const dataFrom = module.mode === "mirror" ? ` --data-from ${declared.dataFrom ?? "NODE"}` : "";
  execution.next(`${cli} module start ${id}${dataFrom}`);
}

/** Null after a mistake in a value. */
async function propose(subject: Subject) {
  const { scope, cluster, id, declared, installed } = subject;
  const source = await findSource(scope, id, declared, installed);
  const nodes = nodesOf(subject);
  const given = await declaredValues(scope, id, parametersOf(source.files), installed?.values);
  if (given === null) return null;
  const { template } = source;
  const searches =
    template !== undefined && declared.discover !== false && needsDiscovery(template, given.values);
  const waitsFor = searches ? missingNodes(cluster, nodes) : undefined;
  const searched = searches && waitsFor === undefined ? nodes : null;
  const { initial = [], found = new Map() } =
    template === undefined
      ? {}
      : await templateValues(subject, { ...source, template }, given, searched);
  const moved = difference(
    "nodes",
    installed?.view.configuration.nodes.toSorted().join(", "),
    nodes.join(", "),
  );
  const proposal: Proposal = {
    moduleId: id,
    archive: source.files === installed?.files ? null : await writeModuleArchive(source.files),
    values: new Map([...initial, ...found, ...given.values]),
    nodes: moved.length === 0 ? undefined : nodes,
    base: scope.moduleBase(id),
    settings: cluster.settings,
    ifDifferent: true,
    isOwnSource: true,
  };
  const origin = template === undefined ? `file: ${declared.file}` : `template: ${template}`;
  return { proposal, given, found, waitsFor, lines: [...(installed ? [] : [origin]), ...moved] };
}

/** `planned` has the cluster's modules that this plan changes, and receives this one if it does. */
export async function planModule(
  scope: ClusterScope,
  cluster: PlannedCluster,
  reader: ClusterReader,
  id: string,
  declared: DeclaredModule,
  planned: Claims[],
): Promise<PlannedModule | null> {
  const view = cluster.live?.modules.find((module) => module.id === id);
  const installed = view === undefined ? null : await reader.module(view);
  const subject: Subject = { scope, cluster, id, declared, installed };
  const proposed = await propose(subject);
  if (proposed === null) return null;
  const { proposal, given, found, waitsFor, lines } = proposed;
  const isEmpty = proposal.archive === null && proposal.values.size + lines.length === 0;
  const answer = isEmpty ? null : await preview(subject, proposal, given);
  if (answer === null || answer.isUnchanged) {
    const pending = view?.versions?.pending ?? null;
    if (pending !== null) scope.note(`version ${pending} of ${id} is pending until a restart`);
    return view?.configuration ?? null;
  }
  if (installed?.isEditedAfterValues) throw new FileMistake(["modules", id], EDIT_AT_RISK);
  const { claims, droppedPaths, ownPaths = [], conflict } = answer.review;
  const [overlap] = claimConflicts(claims, planned);
  if (overlap !== undefined) throw new FileMistake(["modules", id], overlap);
  planned.push(claims);
  const changed = differenceLines(answer.review, (value) =>
    given.hidden.has(value.name) && !value.isSecret
      ? `${value.name}: (not shown here, but viewers can read it: the parameter is not a secret)`
      : `${valueLine(value)}${found.has(value.name) ? " (found on the nodes)" : ""}`,
  );
  scope.add({
    subject: `module ${id}`,
    isNew: installed === null,
    differences: [...lines, ...changed, ...droppedPaths.map(droppedLine)],
    conflicts: [...(conflict ? [conflict.text] : []), ...scope.staleKeys(["modules", id, "nodes"])],
    droppedPaths: droppedPaths.filter((path) => !ownPaths.includes(path)),
    waitsFor,
    async run(execution) {
      const stored = await commitChange(scope.session, proposal, answer, droppedPaths);
      await reportNextStep(subject, stored, execution);
    },
  });
  return { mode: answer.module.mode, nodes: answer.module.nodes, waitsFor };
}
