/** Combines a change's files and values with those of an installed version. */
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import { typedValues } from "#model/module/parameters/typed-values.ts";
import type { Values } from "#model/module/parameters/values.ts";
import { overriddenWarning } from "#model/module-file/difference-text.ts";
import {
  applyValues,
  EDITED_AFTER_VALUES,
  EDITED_AFTER_VALUES_REMEDY,
  isEditedAfterValues,
  parametersOf,
  sourceOf,
  valuesOf,
} from "#model/module-file/module-parameters.ts";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import type { ControlPlane } from "../../state/control-plane.ts";

interface Parts {
  readonly clusterId: string;
  readonly moduleId: string;
  readonly archive: Uint8Array | null;
  readonly values?: Values | undefined;
}

type Built = Result<{ bytes: Uint8Array; warnings: readonly string[] }, ApiFailure>;

function invalidValues(text: string): Built {
  const details = text.split("\n");
  return err({ ...failure("badModule", details[0] ?? ""), details });
}

export async function buildVersion(
  cp: ControlPlane,
  version: ModuleEntry | undefined,
  { clusterId, moduleId, archive, values = new Map() }: Parts,
): Promise<Built> {
  const installed = version === undefined ? null : await cp.blobs.get(version.sha256);
  const source =
    archive === null ? installed && (await sourceArchive(installed, moduleId)) : ok(archive);
  if (source === null)
    return err(failure("notFound", `module ${moduleId} not found in cluster ${clusterId}`));
  if (!source.ok) return source;
  const given = await givenValues(source.value, installed, values);
  if (!given.ok) return invalidValues(given.error);
  const warnings: string[] = [];
  const rendered = await applyValues(source.value, {
    moduleId,
    given: given.value,
    installed: async () => installed,
    onOverridden: (name) => warnings.push(overriddenWarning(name)),
  });
  return rendered.ok ? ok({ bytes: rendered.value, warnings }) : invalidValues(rendered.error);
}

async function givenValues(
  source: Uint8Array,
  installed: Uint8Array | null,
  values: Values,
): Promise<Result<Values, string>> {
  const files = values.size === 0 ? null : await readModuleArchive(source);
  if (!files?.ok) return ok(values);
  const stored = installed && (await readModuleArchive(installed));
  const current = valuesOf(stored?.ok ? stored.value : []);
  return typedValues(parametersOf(files.value), values, current.ok ? current.value : new Map());
}

async function sourceArchive(
  stored: Uint8Array,
  moduleId: string,
): Promise<Result<Uint8Array, ApiFailure>> {
  const files = await readModuleArchive(stored);
  if (!files.ok) return ok(stored);
  if (isEditedAfterValues(files.value, moduleId))
    return err(failure("refused", EDITED_AFTER_VALUES, EDITED_AFTER_VALUES_REMEDY));
  return ok(await writeModuleArchive(sourceOf(files.value)));
}
