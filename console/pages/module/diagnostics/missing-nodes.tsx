import Alert from "@cloudscape-design/components/alert";
import type { MissingNode } from "#model/contract/agent/node-queries.ts";

export function MissingNodes({
  header,
  missing,
}: {
  readonly header: string;
  readonly missing: readonly MissingNode[];
}) {
  return (
    <Alert type="warning" header={header}>
      {missing.map(({ nodeId, text }) => (
        <div key={nodeId} className="any-text">
          {text}.
        </div>
      ))}
    </Alert>
  );
}
