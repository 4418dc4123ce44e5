/** Loads the signed-in user and their roles, retrying until the control plane responds. */

import { createContext, type ReactNode, useContext, useEffect, useState } from "react";
import type { Me } from "#model/contract/access/users.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import { ApiClient, type ApiProblem } from "../api/client.ts";

export interface Session {
  readonly api: ApiClient;
  readonly me: Me;
  readonly signOut: () => Promise<void>;
}

const api = new ApiClient((path, init) => window.fetch(path, init));
const SessionContext = createContext<Session | null>(null);
const RETRY_MS = 2_000;

export function useSession(): Session {
  const session = useContext(SessionContext);
  if (session === null) throw new Error("outside of the session gate");
  return session;
}

export function SessionGate({
  children,
  waiting,
  authScreen,
}: {
  readonly children: ReactNode;
  readonly waiting: (problem: ApiProblem | null) => ReactNode;
  /** Rendered if the user must sign in or replace a temporary password. */
  readonly authScreen: (gate: {
    readonly api: ApiClient;
    readonly me: Me | null;
    refresh(): void;
  }) => ReactNode;
}) {
  const [me, setMe] = useState<Me | null>(null);
  const [problem, setProblem] = useState<ApiProblem | null>(null);
  const [attempt, setAttempt] = useState(0);
  // biome-ignore lint/correctness/useExhaustiveDependencies: `attempt` triggers a reload
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isCancelled = false;
    const load = async () => {
      const response = await api.call(sessionApi.me);
      if (isCancelled) return;
      setProblem(response.ok ? null : response.error);
      if (response.ok) return setMe(response.value);
      if (response.error.kind === "signedOut") return;
      timer = setTimeout(() => void load(), RETRY_MS);
    };
    void load();
    return () => {
      isCancelled = true;
      clearTimeout(timer);
    };
  }, [attempt]);
  const refresh = () => setAttempt(attempt + 1);
  if (problem?.kind === "signedOut" || me?.mustChangePassword === true) {
    return authScreen({ api, me: problem === null ? me : null, refresh });
  }
  if (me === null) return waiting(problem);
  const signOut = async () => {
    await api.call(sessionApi.signOut);
    // A full page load discards all data held in memory.
    window.location.assign("/");
  };
  return <SessionContext value={{ api, me, signOut }}>{children}</SessionContext>;
}
