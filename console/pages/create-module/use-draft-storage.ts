import { useEffect, useRef } from "react";
import type { SecretEdits } from "#model/contract/cluster/drafts.ts";
import type { Draft } from "../../editor/draft.ts";
import type { Validation } from "../../editor/use-validation.ts";
import { NO_EDITS, type StoredDraft, storableEdits, writeDraft } from "./stored-draft.ts";

interface Current {
  readonly form: Omit<StoredDraft, "opened">;
  readonly draft: Draft | null;
  readonly title: string;
  readonly leftOut: SecretEdits;
  readonly validation: Validation;
}

/**
 * Stores the wizard's state. Edits are stored only once a validation has searched them for secrets.
 * Returns the function that discards the draft.
 */
export function useDraftStorage(key: string, restored: StoredDraft | null, current: Current) {
  const { form, draft, title, leftOut, validation } = current;
  const opened = useRef(restored?.opened ?? null);
  const isDiscarded = useRef(false);
  useEffect(() => {
    // A draft that is not restored yet, or could not be, stays for the next reload.
    if (isDiscarded.current || (draft === null && opened.current !== null)) return;
    if (draft !== null) {
      const secret = validation.result?.secretEdits;
      const checked = Object.keys(validation.request?.values ?? {});
      const earlier = opened.current?.base === draft.base ? opened.current.edits : NO_EDITS;
      const edits = secret ? storableEdits(draft, checked, secret, leftOut) : earlier;
      opened.current = { base: draft.base, title, edits };
    }
    writeDraft(key, { ...form, opened: opened.current });
  });
  return (): void => {
    isDiscarded.current = true;
    writeDraft(key, null);
  };
}
