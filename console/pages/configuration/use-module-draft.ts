import { useState } from "react";
import type { ModuleSource } from "#model/contract/cluster/drafts.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { type Draft, newDraft } from "../../editor/draft.ts";
import { openDraft } from "../../editor/open-draft.ts";
import { useValidation } from "../../editor/use-validation.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { useSession } from "../../shell/session.tsx";
import { useUnsavedDraft } from "./use-unsaved-draft.ts";

/** The draft of a module's next version. `source` is that of its newest version. */
export function useModuleDraft(module: ModuleView, source: ModuleSource) {
  const { api } = useSession();
  const { clusterId } = useCluster();
  const { version } = module.configuration;
  const [unsaved, setUnsaved] = useUnsavedDraft(`${clusterId}/${module.id}`);
  // Counts replacements of the whole draft, after which the editor must reload its text.
  const [generation, setGeneration] = useState(0);
  const [uploadError, setUploadError] = useState<string | null>(null);
  const draft = unsaved?.draft ?? newDraft({ version }, source);
  const seenVersion = unsaved?.seenVersion ?? version;
  const replace = (next: Draft | null) => {
    setUnsaved(next && { draft: next, seenVersion: version });
    setGeneration((count) => count + 1);
  };
  return {
    draft,
    generation,
    uploadError,
    validation: useValidation(module.id, draft, unsaved && { seenVersion }),
    isEdited: unsaved !== null,
    /** Another version was saved or applied since the first edit. */
    isOutdated: seenVersion !== version,
    edit: (next: Draft) => setUnsaved({ draft: next, seenVersion }),
    keepAnyway: () => setUnsaved({ draft, seenVersion: version }),
    discard: () => replace(null),
    async upload(file: File | undefined) {
      if (file === undefined) return;
      const opened = await openDraft(api, clusterId, module.id, file);
      setUploadError(opened.ok ? null : opened.error);
      if (opened.ok) replace(opened.value);
    },
  };
}
