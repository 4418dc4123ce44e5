/** Validates or installs a draft: a template or module version, with edited files and values. */

import type { ModuleUploadAnswer } from "#model/contract/cluster/configuration.ts";
import type {
  DraftBase,
  DraftProblem,
  DraftValidation,
  InstalledDraft,
  ModuleDraft,
  StoredVersions,
} from "#model/contract/cluster/drafts.ts";
import { type ApiFailure, failure, inFields, invalidField } from "#model/contract/errors.ts";
import type { Discovery } from "#model/contract/protect/installations.ts";
import { newModuleValues } from "#model/health/probe-setting.ts";
import type { Values } from "#model/module/parameters/values.ts";
import type { ModuleFiles } from "#model/module-file/module-files.ts";
import {
  applyValues,
  parametersOf,
  sourceOf,
  valuesOf,
} from "#model/module-file/module-parameters.ts";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import { secretsOf } from "#model/module-file/secrets-file.ts";
import { Templates, templateMark } from "#model/module-file/templates.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { routedAddressOf } from "#model/states/address-gap.ts";
import { joinPieces } from "../../state/uploads/archive-pieces.ts";
import { historyOf } from "../../state/versions/version-history.ts";
import { changeModule } from "../changes/change-module.ts";
import { storedConfig, type ValidateModule } from "../configuration/configure.ts";
import { differenceLine, differencesOf } from "../versions/preview.ts";
import { type DiscoveryTarget, discover } from "./discover.ts";
import { isTemplate, typedDraftValues, withDraftValues, withEdits } from "./draft-files.ts";
import { fieldErrorsOf, formatDraftProblem, parseProblems } from "./draft-problems.ts";
import { type DraftSource, withCauses } from "./problem-causes.ts";
import { secretEdits } from "./secret-edits.ts";
import { sourceView } from "./source-view.ts";
import { readTemplateFolder } from "./template-folder.ts";

export interface DraftTarget extends DiscoveryTarget {
  readonly validateModule: ValidateModule;
  /** Is declared with the module. */
  readonly vacantNode?: string | undefined;
}

let templateTexts: ReadonlyMap<string, string> | undefined;
export const templates = new Templates((path) => {
  templateTexts ??= new Map(Object.entries(readTemplateFolder()));
  return templateTexts.get(path);
});

/** The pending version, the active one, then the earlier ones. Empty for an unknown module. */
export function storedVersions({ cluster, moduleId }: DraftTarget): StoredVersions["versions"] {
  const active = cluster.modules.find(({ id }) => id === moduleId);
  if (active === undefined) return [];
  const { pending, earlier } = historyOf(cluster, active);
  return [
    ...(pending === null ? [] : [{ ...pending, status: "pending" as const }]),
    { ...active, status: "active" },
    ...earlier.map((version) => ({ ...version, status: "earlier" as const })),
  ];
}

async function unpack(archive: Uint8Array): Promise<Result<ModuleFiles, ApiFailure>> {
  const files = await readModuleArchive(archive);
  if (files.ok) return ok(sourceOf(files.value));
  return err(failure("badModule", files.error.message, "correct the file"));
}

/** Defaults to the newest version. */
export async function storedSource(
  target: DraftTarget,
  version?: number,
): Promise<Result<ModuleFiles, ApiFailure>> {
  const stored = storedVersions(target);
  const found = stored.find((entry) => version === undefined || entry.version === version);
  if (found === undefined) {
    const numbers = stored.map((entry) => entry.version).join(", ");
    const remedy = numbers === "" ? "install the module first" : `use ${numbers}`;
    return err(failure("notFound", `${target.moduleId} has no version ${version}`, remedy));
  }
  const archive = await target.cp.blobs.get(found.sha256);
  return archive === null
    ? err(failure("internal", "the module archive is missing from the store"))
    : unpack(archive);
}

async function baseFiles(
  target: DraftTarget,
  base: DraftBase,
): Promise<Result<ModuleFiles, ApiFailure>> {
  if ("version" in base) return storedSource(target, base.version);
  if ("pieces" in base) {
    const { cp, cluster } = target;
    const archive = await joinPieces(cp, cluster.settings.id, base.pieces, new Uint8Array());
    return archive.ok ? unpack(archive.value) : archive;
  }
  const template = templates.find(base.template);
  if (!template.ok) return err(failure("notFound", template.error));
  return ok([...templates.files(template.value), templateMark(template.value)]);
}

/**
 * A new archive or template inherits the installed values; a stored version has its own.
 * A template that is not installed yet takes its `vip` from the address driver.
 */
async function inheritedValues(target: DraftTarget, base: DraftBase): Promise<Values> {
  if ("version" in base) return new Map();
  const installed = await storedSource(target);
  if (!installed.ok) {
    const vip = routedAddressOf(target.cluster.settings, target.moduleId);
    return new Map(vip !== undefined && "template" in base ? [["vip", vip]] : []);
  }
  const values = valuesOf(installed.value);
  return values.ok ? values.value : new Map();
}

interface Attempt extends DraftSource {
  readonly base: ModuleFiles;
  readonly discovery: Discovery | undefined;
  readonly outcome: Result<{ answer: ModuleUploadAnswer; bytes: Uint8Array }, ApiFailure>;
}

const invalid = (text: string): ApiFailure => ({ ...failure("badModule", text), details: [text] });

/** Only a secret may contain line breaks or other control characters. */
function malformedValue(files: ModuleFiles, { values = {} }: ModuleDraft): ApiFailure | null {
  for (const [name, value] of Object.entries(values)) {
    if (!/[\p{Cc}\p{Zl}\p{Zp}]/u.test(value ?? "")) continue;
    const isSecret = parametersOf(files).some(
      (entry) => entry.name === name && entry.type === "secret",
    );
    if (!isSecret) return invalidField(`values.${name}`, `parameter ${name}: use one line of text`);
  }
  return null;
}

/**
 * Validates the draft, and installs it unless `actor` is null. Fails only for a malformed base or
 * value, or a slow node; other problems are returned in `outcome`.
 */
async function attempt(
  target: DraftTarget,
  draft: ModuleDraft,
  actor: string | null,
): Promise<Result<Attempt, ApiFailure>> {
  const { cluster, moduleId } = target;
  const base = await baseFiles(target, draft.base);
  if (!base.ok) return base;
  const edited = withEdits(base.value, draft.files);
  const malformed = edited.ok ? malformedValue(edited.value, draft) : null;
  if (malformed !== null) return err(malformed);
  const parameters = parametersOf(edited.ok ? edited.value : base.value);
  const isNew = "template" in draft.base && storedVersions(target).length === 0;
  const inherited = new Map([
    ...(isNew ? newModuleValues(parameters) : []),
    ...(await inheritedValues(target, draft.base)),
  ]);
  const discovered = await discover(target, draft, parameters, inherited);
  if (!discovered.ok) return discovered;
  const discovery = discovered.value;
  const common = {
    moduleId,
    base: base.value,
    isTemplate: isTemplate(base.value, draft),
    discovery,
  };
  const refuse = (files: ModuleFiles, text: string): Result<Attempt, ApiFailure> =>
    ok({ ...common, files, outcome: err(invalid(text)) });
  const typed = typedDraftValues(base.value, parameters, inherited, draft.values);
  const given = typed.ok ? typed.value : new Map();
  const values = { ...draft.values, ...Object.fromEntries(given), ...discovery?.values };
  const source = edited.ok ? withDraftValues(edited.value, inherited, values) : edited;
  if (!source.ok) return refuse(base.value, source.error);
  const files = source.value;
  if (!typed.ok) return refuse(files, typed.error);
  // Pass the values again, so that values for a module without parameters are reported as errors.
  const archive = await applyValues(await writeModuleArchive(files), { moduleId, given });
  if (!archive.ok) return refuse(files, archive.error);
  if (discovery?.conflict) return refuse(files, discovery.conflict);
  const bytes = archive.value;
  const changed = await changeModule(target, {
    clusterId: cluster.settings.id,
    moduleId,
    archive: bytes,
    nodes: draft.nodes,
    vacantNode: target.vacantNode,
    // The draft has inherited the values of this version.
    base: { version: storedVersions(target)[0]?.version ?? 0 },
    seenVersion: draft.seenVersion,
    dropPaths: "any",
    dryRun: actor === null,
    actor: actor ?? "",
  });
  if (!changed.ok) return ok({ ...common, files, outcome: changed });
  const { review, ...answer } = changed.value;
  return ok({ ...common, files, outcome: ok({ answer, bytes }) });
}

function errorsOf(refusal: ApiFailure, source: DraftSource): DraftProblem[] {
  const { code, message, remedy, details, fields } = refusal;
  const text = code === "conflict" && remedy ? `${message} (${remedy})` : message;
  const field = fields?.[0]?.field;
  const problems = parseProblems(details ?? [text], "error").slice(0, 60);
  return withCauses(field ? problems.map((one) => ({ ...one, field })) : problems, source);
}

export async function validateDraft(
  target: DraftTarget,
  draft: ModuleDraft,
): Promise<Result<DraftValidation, ApiFailure>> {
  const tried = await attempt(target, draft, null);
  if (!tried.ok) return tried;
  const { base, files, discovery, outcome } = tried.value;
  const common = { source: sourceView(files), secretEdits: secretEdits(base, draft), discovery };
  if (!outcome.ok)
    return ok({
      ...common,
      valid: false,
      problems: errorsOf(outcome.error, tried.value),
      changes: [],
    });
  return ok({
    ...common,
    valid: true,
    problems: withCauses(parseProblems(outcome.value.answer.warnings, "warning"), tried.value),
    ...(await changesOf(target, outcome.value.bytes)),
    changedSecrets: await changedSecrets(target, files),
  });
}

async function changedSecrets(target: DraftTarget, files: ModuleFiles): Promise<string[]> {
  const given = [...secretsOf(files)];
  if (given.length === 0) return [];
  const installed = await storedSource(target);
  const stored = secretsOf(installed.ok ? installed.value : []);
  return given.filter(([name, value]) => stored.get(name) !== value).map(([name]) => name);
}

async function changesOf(
  target: DraftTarget,
  archive: Uint8Array,
): Promise<Pick<DraftValidation, "changes" | "added">> {
  const { cp, validateModule, cluster, moduleId } = target;
  const active = cluster.modules.find(({ id }) => id === moduleId);
  const from = active === undefined ? null : await storedConfig(cp, validateModule, active.sha256);
  const to = await validateModule(archive);
  if (!to.ok) return { changes: [] };
  const differences = differencesOf(from?.ok ? from.value : null, to.value.config);
  const added = differences.filter(({ change }) => change === "added");
  return {
    changes: differences.map(differenceLine),
    added: added.map(({ kind, text }) => ({ kind, text })),
  };
}

export async function installDraft(
  target: DraftTarget,
  draft: ModuleDraft,
  actor: string,
): Promise<Result<InstalledDraft, ApiFailure>> {
  const tried = await attempt(target, draft, actor);
  if (!tried.ok) return tried;
  const { discovery, outcome } = tried.value;
  if (outcome.ok) return ok({ ...outcome.value.answer, discovery });
  const problems = errorsOf(outcome.error, tried.value);
  const fields = problems.flatMap(fieldErrorsOf);
  if (outcome.error.code !== "badModule") return err(inFields(fields, outcome.error));
  const details = problems.map(formatDraftProblem);
  const refusal = { ...failure("badModule", details[0] ?? "", "correct the draft"), details };
  return err(inFields(fields, refusal));
}
