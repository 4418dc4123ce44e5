/** Loads the signed-in user and their roles, retrying until the control plane responds. */

import { createContext, type ReactNode, useContext, useEffect, useState } from "react";
import type { Me } from "#model/contract/access/users.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import { ApiClient, type ApiProblem } from "../api/client.ts";
import { showFailure } from "./failure-notice.tsx";

export interface Session {
  readonly api: ApiClient;
  readonly me: Me;
  readonly signOut: () => Promise<void>;
}

const SessionContext = createContext<Session | null>(null);
const RETRY_MS = 2_000;

/** The console offers only what the user's roles permit, so a 403 means that they have changed. */
const connect = (reloadUser: () => void): ApiClient =>
  new ApiClient(async (path, init) => {
    const response = await window.fetch(path, init);
    if (response.status === 403 && path !== sessionApi.me.path) reloadUser();
    return response;
  });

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
  const refresh = () => setAttempt((count) => count + 1);
  const [api] = useState(() => connect(refresh));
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
  }, [api, attempt]);
  if (problem?.kind === "signedOut" || me?.mustChangePassword === true) {
    return authScreen({ api, me: problem === null ? me : null, refresh });
  }
  if (me === null) return waiting(problem);
  const signOut = async () => {
    const response = await api.call(sessionApi.signOut);
    // With a 401, the session has already ended.
    if (!response.ok && !(response.error.kind === "refused" && response.error.status === 401))
      return showFailure({ header: "You are still signed in", problem: response.error });
    // A full page load discards all data held in memory.
    window.location.assign("/");
  };
  return <SessionContext value={{ api, me, signOut }}>{children}</SessionContext>;
}
