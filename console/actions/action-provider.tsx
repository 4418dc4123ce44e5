/** Holds the action that awaits confirmation, and the error of an action without a dialog. */
import {
  createContext,
  type ReactNode,
  useCallback,
  useContext,
  useEffect,
  useMemo,
  useState,
} from "react";
import type { ApiProblem } from "../api/client.ts";
import { useCluster } from "../shell/cluster-context.tsx";
import { ActionDialog } from "./action-dialog.tsx";
import {
  type ActionIntent,
  type ActionPlan,
  asksForConfirmation,
  planAction,
  requestOf,
} from "./action-plan.ts";
import { useAction } from "./use-action.ts";

interface Actions {
  /** Opens the dialog, or sends the action at once if it needs no confirmation. */
  readonly act: (intent: ActionIntent) => void;
  /** The error of an action that needed no dialog. */
  readonly problem: ApiProblem | null;
  readonly clearProblem: () => void;
}
interface PendingAction {
  readonly intent: ActionIntent;
  /** The epoch when the dialog opened. */
  readonly seenEpoch: number | null;
}

const ActionContext = createContext<Actions | null>(null);

export function useActions(): Actions {
  const actions = useContext(ActionContext);
  if (actions === null) throw new Error("outside of the actions");
  return actions;
}

export function ActionProvider({ children }: { readonly children: ReactNode }) {
  const { clusterId, state, nowMs, isStale } = useCluster();
  const { isSending, problem, send, clearProblem } = useAction(clusterId);
  const [pending, setPending] = useState<PendingAction | null>(null);
  const [requested, setRequested] = useState<ActionIntent | null>(null);
  if (pending && !pending.intent.needsConfirmation && asksForConfirmation(pending.intent, problem))
    setPending({ ...pending, intent: { ...pending.intent, needsConfirmation: true } });
  const module = pending && state?.modules.find(({ id }) => id === pending.intent.moduleId);
  useEffect(() => {
    const found = state?.modules.find(({ id }) => id === requested?.moduleId);
    if (requested === null || found === undefined || state === null) return;
    setRequested(null);
    const seenEpoch = found.witness?.epoch ?? null;
    const plan = planAction(requested, { module: found, ...state, nowMs });
    if (plan.level === "none" && plan.blocked === null) {
      void send(requested.moduleId, requestOf(requested, seenEpoch, null));
    } else {
      setPending({ intent: requested, seenEpoch });
    }
  }, [requested, state, nowMs, send]);
  const act = useCallback(
    (intent: ActionIntent) => {
      clearProblem();
      setRequested(intent);
    },
    [clearProblem],
  );
  const close = () => {
    clearProblem();
    setPending(null);
  };
  const actions = useMemo(
    () => ({ act, problem: pending === null ? problem : null, clearProblem }),
    [act, pending, problem, clearProblem],
  );
  return (
    <ActionContext value={actions}>
      {children}
      {pending !== null && module != null && state !== null && (
        <ActionDialog
          intent={pending.intent}
          plan={blockIfOutdated(
            planAction(pending.intent, { module, ...state, nowMs }),
            pending.seenEpoch,
            module.witness?.epoch ?? null,
            isStale,
          )}
          module={module}
          isSending={isSending}
          problem={problem}
          onClose={close}
          onSend={(dataFrom, forMs) => {
            const { intent, seenEpoch } = pending;
            void send(intent.moduleId, requestOf(intent, seenEpoch, dataFrom, forMs)).then(
              (isAccepted) => {
                if (isAccepted) setPending(null);
              },
            );
          }}
        />
      )}
    </ActionContext>
  );
}

/** Blocks the action if the state that the user reviewed is out of date. */
function blockIfOutdated(
  plan: ActionPlan,
  seenEpoch: number | null,
  epoch: number | null,
  isStale: boolean,
): ActionPlan {
  if (isStale)
    return { ...plan, blocked: "Actions are unavailable while the control plane is unreachable." };
  if (seenEpoch === epoch) return plan;
  const blocked = `The epoch changed to ${epoch} while this dialog was open. Close it and review the current state.`;
  return { ...plan, blocked };
}
