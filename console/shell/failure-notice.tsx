/** Shows a failed request that has no form on the page. */
import Alert from "@cloudscape-design/components/alert";
import {
  type ReactNode,
  useCallback,
  useEffect,
  useRef,
  useState,
  useSyncExternalStore,
} from "react";
import { type ApiProblem, describeProblem } from "../api/client.ts";

interface Failure {
  readonly header: string;
  readonly problem: ApiProblem;
}

/** Outside React, because each page has its own frame. */
let latest: Failure | null = null;
const listeners = new Set<() => void>();

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

/** Null dismisses the notice. */
export function showFailure(failure: Failure | null): void {
  latest = failure;
  for (const listener of listeners) listener();
}

export function FailureNotice(): ReactNode {
  const failure = useSyncExternalStore(subscribe, () => latest);
  if (failure === null) return null;
  return (
    <div role="alert">
      <Alert
        type="error"
        header={failure.header}
        dismissible
        i18nStrings={{ dismissAriaLabel: "Dismiss" }}
        onDismiss={() => showFailure(null)}
      >
        {describeProblem(failure.problem)}
      </Alert>
    </div>
  );
}

/** The error of a component's request. If the user has closed the component, the notice shows it. */
export function useRequestProblem(): [ApiProblem | null, (problem: ApiProblem | null) => void] {
  const [problem, setProblem] = useState<ApiProblem | null>(null);
  const isMounted = useRef(true);
  useEffect(() => {
    isMounted.current = true;
    return () => {
      isMounted.current = false;
    };
  }, []);
  const report = useCallback((next: ApiProblem | null) => {
    if (isMounted.current) setProblem(next);
    else if (next !== null) showFailure({ header: "An earlier request failed", problem: next });
  }, []);
  return [problem, report];
}
