/** The wizard's draft in the tab's sessionStorage, which keeps it through a reload. */
import * as z from "zod/mini";
import { DraftBase, SecretEdits } from "#model/contract/cluster/drafts.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import type { Draft } from "../../editor/draft.ts";

const StoredEdits = z.object({
  files: z.array(z.tuple([z.string(), z.nullable(z.string())])),
  values: z.array(z.tuple([z.string(), z.string()])),
  leftOut: SecretEdits,
});
export type StoredEdits = z.infer<typeof StoredEdits>;

const StoredDraft = z.object({
  name: z.string(),
  template: z.nullable(z.string()),
  nodes: z.array(z.string()),
  step: z.int(),
  /** Null until a source is opened. `title` is the name of its template or file. */
  opened: z.nullable(z.object({ base: DraftBase, title: z.string(), edits: StoredEdits })),
});
export type StoredDraft = z.infer<typeof StoredDraft>;

export const NO_EDITS: StoredEdits = { files: [], values: [], leftOut: { files: [], values: [] } };

/** What a reload has left out, and the user has not entered again. */
export const stillMissing = (draft: Draft, { files, values }: SecretEdits): SecretEdits => ({
  files: files.filter((path) => !draft.files.has(path)),
  values: values.filter((name) => !draft.values.has(name)),
});

/** `checked` names the values that the control plane has searched for secrets. */
export function storableEdits(
  draft: Draft,
  checked: readonly string[],
  secret: SecretEdits,
  missing: SecretEdits,
): StoredEdits {
  return {
    files: [...draft.files].filter(([path]) => !secret.files.includes(path)),
    values: [...draft.values].filter(
      ([name]) => checked.includes(name) && !secret.values.includes(name),
    ),
    leftOut: {
      files: [...missing.files, ...secret.files],
      values: [...missing.values, ...secret.values],
    },
  };
}

export function readDraft(key: string): StoredDraft | null {
  try {
    return StoredDraft.safeParse(parseJson(window.sessionStorage.getItem(key) ?? "")).data ?? null;
  } catch {
    return null;
  }
}

export function writeDraft(key: string, draft: StoredDraft | null): void {
  try {
    // Removed first, so that a draft beyond the quota leaves no outdated one behind.
    window.sessionStorage.removeItem(key);
    if (draft !== null) window.sessionStorage.setItem(key, JSON.stringify(draft));
  } catch {
    // Without storage, the draft lasts until the next reload.
  }
}
