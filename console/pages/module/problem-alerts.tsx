import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import type { ReactNode } from "react";
import { useNavigate } from "react-router";
import type { LocatedProblem } from "#model/states/problems.ts";
import { ASIDE_ANCHOR } from "../../shell/paths.ts";
import { ProblemButtons } from "./remedies/remedy-context.tsx";

export function problemAlert(problem: LocatedProblem): ReactNode {
  const { nodeId, impact, text, remedy } = problem;
  return (
    <Alert type={impact === "service" ? "error" : "warning"} header={`Problem on ${nodeId}`}>
      <div className="any-text">{text}</div>
      {remedy !== undefined && (
        <div className="any-text">
          <NextStep remedy={remedy} />
        </div>
      )}
      <ProblemButtons problem={problem} />
      {problem.code === "writesSetAside" && <AsideLink />}
    </Alert>
  );
}

function AsideLink(): ReactNode {
  const navigate = useNavigate();
  return (
    <Box margin={{ top: "xs" }}>
      <Button onClick={() => void navigate({ search: "tab=replication", hash: ASIDE_ANCHOR })}>
        Show set-aside files
      </Button>
    </Box>
  );
}

/** A remedy encloses its commands in backticks. */
export function NextStep({ remedy }: { readonly remedy: string }): ReactNode {
  return `Next step: ${remedy}`.split("`").map((part, index) =>
    // biome-ignore lint/suspicious/noArrayIndexKey: the parts of a text have no other identity
    index % 2 === 0 ? part : <code key={index}>{part}</code>,
  );
}
