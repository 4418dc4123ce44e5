import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import ColumnLayout from "@cloudscape-design/components/column-layout";
import Container from "@cloudscape-design/components/container";
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Spinner from "@cloudscape-design/components/spinner";
import { setToUndo } from "#model/backup/undo-restore.ts";
import type { FailoverPicture, FailoverSummary } from "#model/contract/status/failover.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { describeProblem } from "../../api/client.ts";
import { byPosition } from "../../shell/by-position.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { eventSentence } from "../../view/event-sentence.ts";
import {
  failoverFigures,
  failoverName,
  failoverSummary,
  isOrderUnsure,
} from "../../view/failover-drawing.ts";
import { momentText, offsetText } from "../../view/format.ts";
import { UndoButton } from "../backups/undo-restore.tsx";
import { FailoverLanes } from "./failover-picture.tsx";
import { useFailover } from "./use-failover.ts";

/** Loads its own data, so that an error affects only this section. */
export function FailoverSection({
  module,
  summary,
}: {
  readonly module: ModuleView;
  readonly summary: FailoverSummary;
}) {
  const set = setToUndo(module, summary);
  const { clusterId } = useCluster();
  const { picture, problem, retry } = useFailover(clusterId, summary);
  return (
    <Container
      header={
        <Header
          variant="h2"
          description={`${momentText(summary.startedAtMs)}, epoch ${summary.epochBefore} to ${summary.epochAfter}`}
          actions={set && <UndoButton module={module} set={set} />}
        >
          {failoverName(summary)}
        </Header>
      }
    >
      {problem !== null && (
        <Alert type="warning" action={<Button onClick={retry}>Retry</Button>}>
          {describeProblem(problem)}
        </Alert>
      )}
      {picture === null && problem === null && <Spinner />}
      {picture !== null && <Picture picture={picture} />}
    </Container>
  );
}

function Picture({ picture }: { readonly picture: FailoverPicture }) {
  return (
    <SpaceBetween size="m">
      <div className="any-text">
        <Box variant="p">{failoverSummary(picture)}</Box>
      </div>
      <ColumnLayout columns={4} variant="text-grid" minColumnWidth={120}>
        {failoverFigures(picture).map(({ label, text }) => (
          <div key={label} className="figures">
            <Box variant="awsui-key-label">{label}</Box>
            <Box variant="h3" tagOverride="div" padding="n">
              {text}
            </Box>
          </div>
        ))}
      </ColumnLayout>
      <FailoverLanes picture={picture} />
      <ExpandableSection headerText={`Events (${picture.marks.length})`}>
        <ol className="marks figures">
          {byPosition(picture.marks, (mark, index) => (
            <li>
              {isOrderUnsure(picture.marks[index - 1], mark) ? "≈ " : ""}
              {offsetText(mark.offsetMs)}
              {mark.offsetErrMs > 0 ? ` ± ${mark.offsetErrMs} ms` : ""} · {mark.node ?? "witness"}:{" "}
              {eventSentence({ ...mark, moduleId: picture.module, nodeId: mark.node ?? undefined })}
            </li>
          ))}
        </ol>
      </ExpandableSection>
    </SpaceBetween>
  );
}
