import { useCallback, useEffect, useState } from "react";
import { Preflight } from "#model/contract/preflight.ts";
import type { ModuleView } from "#model/contract/snapshot.ts";
import { type ApiProblem, modulePath } from "../../api/client.ts";
import { useSession } from "../../shell/session.tsx";

/** Disk space, certificates and cloud permissions change without a change of health. */
const REFRESH_MS = 60_000;

/** The state that a result is valid for. */
const basisOf = ({ health, witness, maintenance, address, nodes }: ModuleView): string =>
  JSON.stringify([
    health,
    witness?.epoch,
    maintenance === null,
    address.state,
    nodes.map(({ silent, report, problems }) => [
      silent,
      report?.state,
      report?.preflight?.map(({ outcome }) => outcome),
      problems?.map(({ code }) => code),
    ]),
  ]);

/** "Would a failover work right now?" A result is withdrawn as soon as the module changes. */
export function usePreflight(clusterId: string, module: ModuleView) {
  const { api } = useSession();
  const basis = basisOf(module);
  const [result, setResult] = useState<{ basis: string; preflight: Preflight } | null>(null);
  const [problem, setProblem] = useState<ApiProblem | null>(null);
  const [attempt, setAttempt] = useState(0);
  const [isAsking, setAsking] = useState(true);
  const askAgain = useCallback(() => setAttempt((count) => count + 1), []);
  // biome-ignore lint/correctness/useExhaustiveDependencies: a person asks again
  useEffect(() => {
    let isGone = false;
    setAsking(true);
    void api.get(`${modulePath(clusterId, module.id)}/preflight`, Preflight).then((answer) => {
      if (isGone) return;
      setAsking(false);
      setResult(answer.ok ? { basis, preflight: answer.value } : null);
      setProblem(answer.ok ? null : answer.error);
    });
    const timer = setInterval(() => document.hidden || askAgain(), REFRESH_MS);
    return () => {
      isGone = true;
      clearInterval(timer);
    };
  }, [api, clusterId, module.id, basis, attempt, askAgain]);
  const preflight = result?.basis === basis ? result.preflight : null;
  return { preflight, problem, isAsking, askAgain };
}
