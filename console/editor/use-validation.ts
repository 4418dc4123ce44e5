import { useEffect, useState } from "react";
import type {
  DraftProblem,
  DraftValidation,
  ModuleDraft,
  ModuleParameter,
} from "#model/contract/cluster/drafts.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ApiProblem } from "../api/client.ts";
import { useCluster } from "../shell/cluster-context.tsx";
import { useSession } from "../shell/session.tsx";
import { type Draft, requestOf } from "./draft.ts";

const TYPING_MS = 400;
const RETRY_MS = 3_000;
const NONE: readonly DraftProblem[] = [];

export interface Validation {
  readonly request: ModuleDraft | null;
  /** Null while the current draft has not been validated. */
  readonly result: DraftValidation | null;
  /** From the latest validation, so they stay visible during typing. */
  readonly problems: readonly DraftProblem[];
  readonly parameters: readonly ModuleParameter[];
  readonly discovery: DraftValidation["discovery"];
  readonly failure: ApiProblem | null;
}
interface Validated {
  readonly source: Draft["source"];
  readonly key: string;
  readonly result: DraftValidation;
  readonly parameters: readonly ModuleParameter[] | undefined;
}

/** Validates the draft on the control plane when typing pauses, unless `options` is null. */
export function useValidation(
  moduleId: string,
  draft: Draft | null,
  options: Pick<ModuleDraft, "nodes" | "seenVersion"> | null,
): Validation {
  const { api } = useSession();
  const { clusterId } = useCluster();
  const [latest, setLatest] = useState<Validated | null>(null);
  const [failure, setFailure] = useState<ApiProblem | null>(null);
  const source = draft?.source;
  const validated = latest?.source === source ? latest : null;
  const parameters = validated?.parameters ?? source?.parameters ?? [];
  const request = draft && options && { ...requestOf(draft, parameters), ...options };
  const body = JSON.stringify(request);
  const key = `${clusterId}/${moduleId} ${body}`;
  useEffect(() => {
    const sent: ModuleDraft | null = JSON.parse(body);
    if (sent === null || source === undefined) return;
    let isCancelled = false;
    const validate = async () => {
      const response = await api.call(moduleApi.validateDraft, {
        c: clusterId,
        m: moduleId,
        body: sent,
      });
      if (isCancelled) return;
      setFailure(response.ok ? null : response.error);
      if (!response.ok) {
        if (response.error.kind === "unreachable") timer = setTimeout(validate, RETRY_MS);
        return;
      }
      const result = response.value;
      const declared = result.source.parameters;
      // Malformed XML declares no parameters; their fields stay until it is corrected.
      const isUnreadable = declared.length === 0 && !result.valid && result.problems[0]?.location;
      setLatest((previous) => {
        const lastParameters = previous?.source === source ? previous.parameters : undefined;
        return {
          source,
          key,
          result,
          parameters: isUnreadable ? lastParameters : declared,
        };
      });
    };
    let timer = setTimeout(validate, TYPING_MS);
    return () => {
      isCancelled = true;
      clearTimeout(timer);
    };
  }, [api, clusterId, moduleId, body, key, source]);
  return {
    request,
    result: validated?.key === key ? validated.result : null,
    problems: validated?.result.problems ?? NONE,
    parameters,
    discovery: validated?.result.discovery,
    failure,
  };
}
