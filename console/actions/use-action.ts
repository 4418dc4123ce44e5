/**
 * Sends module commands with an idempotency key. There are no optimistic updates: the operation
 * arrives through the cluster's stream, as it does for every other user.
 */
import { useCallback, useState } from "react";
import type { CommandRequest, Operation } from "#model/contract/agent/commands.ts";
import { type ApiProblem, newIdempotencyKey } from "../api/client.ts";
import { useRequestProblem } from "../shell/failure-notice.tsx";
import { useSession } from "../shell/session.tsx";

export interface CommandSender {
  readonly isSending: boolean;
  readonly problem: ApiProblem | null;
  /** The last operation, as it was when it was accepted. */
  readonly accepted: Operation | null;
  /** Resolves to true once the command is accepted. */
  readonly send: (moduleId: string, request: CommandRequest) => Promise<boolean>;
  readonly clearProblem: () => void;
}

export function useAction(clusterId: string): CommandSender {
  const { api } = useSession();
  const [isSending, setIsSending] = useState(false);
  const [problem, setProblem] = useRequestProblem();
  const [accepted, setAccepted] = useState<Operation | null>(null);
  const send = useCallback(
    async (moduleId: string, request: CommandRequest) => {
      setIsSending(true);
      setProblem(null);
      const key = newIdempotencyKey();
      let response = await api.command(clusterId, moduleId, request, key);
      // The request may have arrived, but the idempotency key makes a retry safe.
      if (!response.ok && response.error.kind === "unreachable") {
        response = await api.command(clusterId, moduleId, request, key);
      }
      setIsSending(false);
      if (!response.ok) setProblem(response.error);
      setAccepted(response.ok ? response.value : null);
      return response.ok;
    },
    [api, clusterId, setProblem],
  );
  const clearProblem = useCallback(() => setProblem(null), [setProblem]);
  return { isSending, problem, accepted, send, clearProblem };
}
