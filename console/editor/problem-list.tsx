import Link from "@cloudscape-design/components/link";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { DraftProblem } from "#model/contract/cluster/drafts.ts";
import { describeProblem } from "../api/client.ts";
import { byPosition } from "../shell/by-position.tsx";
import type { Validation } from "./use-validation.ts";

interface ProblemListProps {
  readonly validation: Validation;
  /** If set, each problem's location is a link that calls this. */
  readonly onOpen?: (location: NonNullable<DraftProblem["location"]>) => void;
}

export function ProblemList({ validation, onOpen }: ProblemListProps) {
  const { result, problems, failure } = validation;
  return (
    <div className="any-text" role="status">
      {failure !== null && (
        <StatusIndicator type="error" wrapText>
          <span className="any-text">Not validated: {describeProblem(failure)}</span>
        </StatusIndicator>
      )}
      {failure === null && result === null && (
        <StatusIndicator type="pending">Validating</StatusIndicator>
      )}
      {result?.valid && (
        <StatusIndicator type="success">The configuration is valid</StatusIndicator>
      )}
      {byPosition(problems, ({ severity, message, location, parameter }) => {
        const position = location && `${location.file}:${location.line}:${location.column}`;
        return (
          <div>
            <StatusIndicator type={severity} iconAriaLabel={severity} wrapText>
              <span className="any-text">
                {location && onOpen ? (
                  <Link variant="primary" onFollow={() => onOpen({ ...location })}>
                    {position}
                  </Link>
                ) : (
                  position
                )}{" "}
                {parameter === undefined ? message : `Parameter ${parameter}: ${message}`}
              </span>
            </StatusIndicator>
          </div>
        );
      })}
    </div>
  );
}
