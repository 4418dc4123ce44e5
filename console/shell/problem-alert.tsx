import Alert from "@cloudscape-design/components/alert";
import { type ApiProblem, describeProblem } from "../api/client.ts";

/** A failed request's error and remedy, if any. */
export function ProblemAlert({
  problem,
  header,
}: {
  readonly problem: ApiProblem | null;
  readonly header?: string;
}) {
  if (problem === null) return null;
  const remedy = problem.kind === "refused" ? problem.remedy : "";
  return (
    <Alert type="error" header={header}>
      {describeProblem(problem)} {remedy === "" ? "" : `Next step: ${remedy}.`}
    </Alert>
  );
}
