import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import Form from "@cloudscape-design/components/form";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { LOSSES, type PlanFinding, type ProtectionPlan } from "#model/contract/protect/protect.ts";
import { planConsequences, planSections, planTitle } from "#model/jobs/protect-text.ts";
import { byPosition } from "../../shell/by-position.tsx";
import { CommandLine } from "../../shell/command-line.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { Table } from "../../shell/table.tsx";
import type { Request } from "../../shell/use-request.ts";

interface PlanReviewProps {
  readonly plan: ProtectionPlan;
  readonly request: Request;
  readonly commandLine: string;
  readonly onAccept: (loss: (typeof LOSSES)[number]) => void;
  readonly onBack: () => void;
  readonly onConfirm: () => void;
}

/** Only blockers have `onAccept`. */
const alerts = (
  findings: readonly PlanFinding[],
  onAccept?: PlanReviewProps["onAccept"],
): ReactNode[] =>
  byPosition(findings, ({ code, text, remedy }) => {
    const loss = LOSSES.find((one) => one === code);
    const action = loss && onAccept && <Button onClick={() => onAccept(loss)}>Accept</Button>;
    return (
      <Alert type={onAccept ? "error" : "warning"} header={text} action={action}>
        {remedy === "" ? "" : `Next step: ${remedy}.`}
      </Alert>
    );
  });

export function PlanReview(props: PlanReviewProps): ReactNode {
  const { plan, request, commandLine, onAccept, onBack, onConfirm } = props;
  const rows = planSections(plan).flatMap(({ title, lines }) =>
    lines.map((line, index) => ({ ...line, title: index === 0 ? title : "" })),
  );
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <Button onClick={onBack}>Back</Button>
      <Button
        variant="primary"
        loading={request.isSending}
        disabled={plan.blockers.length > 0}
        disabledReason="Correct the errors, then inspect again."
        onClick={onConfirm}
      >
        Protect
      </Button>
    </SpaceBetween>
  );
  return (
    <Form actions={actions}>
      <SpaceBetween size="l">
        {alerts(plan.blockers, onAccept)}
        {alerts(plan.warnings)}
        <Table
          header={
            <Header variant="h2" description={planTitle(plan)}>
              Plan
            </Header>
          }
          items={rows}
          wrapLines
          contentDensity="compact"
          ariaLabels={{ tableLabel: "Plan" }}
          columnDefinitions={[
            { header: "Section", cell: ({ title }) => <b>{title}</b> },
            { header: "Item", cell: ({ subject }) => subject, isRowHeader: true },
            { header: "Details", cell: ({ detail }) => detail },
            { header: "Evidence", cell: ({ evidence }) => evidence.join("; ") },
          ]}
        />
        {plan.blockers.length === 0 && <Alert>{planConsequences(plan).join(" ")}</Alert>}
        <CommandLine line={commandLine} />
        <ProblemAlert problem={request.problem} />
      </SpaceBetween>
    </Form>
  );
}
