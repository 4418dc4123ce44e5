/** A module that is being edited. Pure. */
import type {
  DraftBase,
  ModuleDraft,
  ModuleParameter,
  ModuleSource,
} from "#model/contract/cluster/drafts.ts";

export const CONFIGURATION_PATH = "conf/userconfig.xml";

export interface Draft {
  readonly base: DraftBase;
  /** The base's source, before any edit. */
  readonly source: ModuleSource;
  /** The edited text by path; null for a deleted file. */
  readonly files: ReadonlyMap<string, string | null>;
  /** The edited parameter values. Empty text selects the default. */
  readonly values: ReadonlyMap<string, string>;
}

export const newDraft = (base: DraftBase, source: ModuleSource): Draft => ({
  base,
  source,
  files: new Map(),
  values: new Map(),
});

export const isChanged = ({ base, files, values }: Draft): boolean =>
  !("version" in base) || files.size > 0 || values.size > 0;

/** An edit that restores the original is no longer an edit. */
export function withFile(draft: Draft, path: string, text: string | null): Draft {
  const original = draft.source.files.find((file) => file.path === path);
  const files = new Map(draft.files).set(path, text);
  if (text === null ? original === undefined : original?.text === text) files.delete(path);
  return { ...draft, files };
}

export const originalValue = ({ source }: Draft, name: string): string =>
  new Map(Object.entries(source.values)).get(name) ?? "";

export const parameterValue = (draft: Draft, name: string): string =>
  draft.values.get(name) ?? originalValue(draft, name);

export function withValue(draft: Draft, name: string, text: string): Draft {
  const values = new Map(draft.values).set(name, text);
  if (text === originalValue(draft, name)) values.delete(name);
  return { ...draft, values };
}

/** The text by path; null for files that cannot be edited. */
export function filesOf({ source, files }: Draft): ReadonlyMap<string, string | null> {
  const all = new Map(source.files.map(({ path, text }) => [path, text]));
  for (const [path, text] of files) {
    if (text === null) all.delete(path);
    else all.set(path, text);
  }
  return all;
}

/** Leaves out the values of parameters that an edit has removed. */
export const requestOf = (draft: Draft, parameters: readonly ModuleParameter[]): ModuleDraft => ({
  base: draft.base,
  files: Object.fromEntries(draft.files),
  values: Object.fromEntries(
    [...draft.values].flatMap(([name, text]) => {
      const type = parameters.find((parameter) => parameter.name === name)?.type;
      return type === undefined ? [] : [[name, (type === "secret" ? text : text.trim()) || null]];
    }),
  ),
});
