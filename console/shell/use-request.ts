import { useState } from "react";
import {
  buildRequest,
  type InputArgument,
  type ResponseOf,
  type RouteInput,
} from "#model/contract/routes/request.ts";
import type { JsonRoute } from "#model/contract/routes/route.ts";
import type { ApiClient, ApiProblem } from "../api/client.ts";
import { useRequestProblem } from "./failure-notice.tsx";

export interface Request {
  readonly isSending: boolean;
  /** What a busy node is doing for the request. */
  readonly progress: string | null;
  readonly problem: ApiProblem | null;
  /** Resolves to null on failure. */
  readonly send: <R extends JsonRoute>(
    route: R,
    ...input: InputArgument<RouteInput<R>>
  ) => Promise<ResponseOf<R> | null>;
}

export function useRequest(api: ApiClient): Request {
  const [isSending, setIsSending] = useState(false);
  const [problem, setProblem] = useRequestProblem();
  const [progress, setProgress] = useState<string | null>(null);
  return {
    progress,
    isSending,
    problem,
    async send(route, ...input) {
      setIsSending(true);
      const response = await api.send(route, buildRequest(route, ...input), {}, setProgress);
      setProgress(null);
      setIsSending(false);
      setProblem(response.ok ? null : response.error);
      return response.ok ? response.value : null;
    },
  };
}
