import { useEffect, useState } from "react";
import { ModuleName } from "#model/contract/common.ts";
import type { ClusterState } from "../../api/cluster-state.ts";
import type { Draft } from "../../editor/draft.ts";
import { openDraft } from "../../editor/open-draft.ts";
import { useSession } from "../../shell/session.tsx";
import { fieldError } from "../../view/form-text.ts";
import { type SourceChoice, UPLOAD } from "./source-step.tsx";
import { NO_EDITS, type StoredDraft } from "./stored-draft.ts";

/** The first step: a name, and the template or file that the draft is opened from. */
export function useWizardSource({ clusterId, modules }: ClusterState, stored: StoredDraft | null) {
  const { api } = useSession();
  const [choice, setChoice] = useState<SourceChoice>({
    name: stored?.name ?? "",
    template: stored?.template ?? null,
    file: null,
  });
  const [draft, setDraft] = useState<Draft | null>(null);
  const [opened, setOpened] = useState<File | string | null>(null);
  const [leftOut, setLeftOut] = useState(NO_EDITS.leftOut);
  const [isRestoring, setRestoring] = useState(stored?.opened != null);
  const [isTried, setTried] = useState(false);
  const [sourceError, setSourceError] = useState<string | null>(null);
  useEffect(() => {
    if (stored?.opened == null) return;
    const { base, title, edits } = stored.opened;
    // The first step may have been left with an unfinished name.
    const name = ModuleName.safeParse(stored.name).data ?? "draft";
    void openDraft(api, clusterId, name, base).then((result) => {
      setRestoring(false);
      if (!result.ok) return setSourceError(`The draft was not restored. ${result.error}`);
      // The control plane has the uploaded bytes, so only the file's name is needed.
      const file = "pieces" in base ? new File([], title) : null;
      setChoice((current) => ({ ...current, file }));
      setOpened(file ?? title);
      setDraft({ ...result.value, files: new Map(edits.files), values: new Map(edits.values) });
      setLeftOut(edits.leftOut);
    });
  }, [api, clusterId, stored]);
  const nameError = modules.some(({ id }) => id === choice.name)
    ? `Module ${choice.name} already exists.`
    : fieldError(ModuleName, choice.name);
  const open = async (): Promise<boolean> => {
    const from = choice.template === UPLOAD ? choice.file : choice.template;
    setTried(true);
    setSourceError(from === null ? "Choose a template or a file." : null);
    if (from === null || nameError !== null) return false;
    if (from === opened) return true;
    const base = typeof from === "string" ? { template: from } : from;
    const result = await openDraft(api, clusterId, choice.name, base);
    if (!result.ok) {
      setSourceError(result.error);
      return false;
    }
    setDraft(result.value);
    setOpened(from);
    setLeftOut(NO_EDITS.leftOut);
    return true;
  };
  const step = { choice, sourceError, nameError: isTried ? nameError : null, onChange: setChoice };
  const title = opened instanceof File ? opened.name : (opened ?? "");
  return { step, draft, setDraft, open, title, leftOut, isRestoring };
}
