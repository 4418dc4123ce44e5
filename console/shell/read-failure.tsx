import type { ReactNode } from "react";
import type { ApiProblem } from "../api/client.ts";
import { useCluster } from "./cluster-context.tsx";
import { ProblemAlert } from "./problem-alert.tsx";

interface ReadFailureProps {
  /** What the page lacks, such as `the jobs`. */
  readonly subject: string;
  readonly problem: ApiProblem | null;
}

/** A failed read for a part of a cluster's page. The frame already shows a lost connection or session. */
export function ReadFailure({ subject, problem }: ReadFailureProps): ReactNode {
  const { link, isStale } = useCluster();
  if (link.problem !== null || isStale) return null;
  return <ProblemAlert header={`Could not load ${subject}`} problem={problem} />;
}
