/** For a dialog that shows its command's result. The cluster's stream omits kinds that released clients reject. */
import Alert from "@cloudscape-design/components/alert";
import type { ReactNode } from "react";
import type { Operation } from "#model/contract/agent/commands.ts";
import { operationApi } from "#model/contract/routes/operation.ts";
import { useCluster } from "../shell/cluster-context.tsx";
import type { DialogProps } from "../shell/dialog.tsx";
import { usePolledRoute } from "../shell/use-polled-route.ts";
import { type CommandSender, useAction } from "./use-action.ts";

const POLL_MS = 1000;
const ALERT_TYPES = {
  running: "info",
  done: "success",
  failed: "error",
  unknown: "warning",
} as const;

interface FollowedAction extends Pick<CommandSender, "send"> {
  readonly operation: Operation | null;
  readonly request: DialogProps["request"];
}

export function useFollowedAction(): FollowedAction {
  const { clusterId } = useCluster();
  const { isSending, problem, send, accepted } = useAction(clusterId);
  const polled = usePolledRoute(
    operationApi.get,
    accepted && { id: accepted.id, query: { cluster: clusterId } },
    POLL_MS,
  );
  const operation = polled.value ?? accepted;
  const request = {
    isSending: isSending || operation?.state === "running",
    problem: problem ?? polled.problem,
  };
  return { operation, request, send };
}

export const OperationResult = ({ operation }: Pick<FollowedAction, "operation">): ReactNode =>
  operation !== null && (
    <Alert type={ALERT_TYPES[operation.state]}>
      <div className="any-text">{operation.steps[0]?.text || operation.text}</div>
    </Alert>
  );
