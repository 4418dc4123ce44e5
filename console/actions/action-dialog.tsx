/** Confirms an action: shows its effects, possible data loss and the equivalent CLI command. */
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import CopyToClipboard from "@cloudscape-design/components/copy-to-clipboard";
import FormField from "@cloudscape-design/components/form-field";
import Input from "@cloudscape-design/components/input";
import Modal from "@cloudscape-design/components/modal";
import RadioGroup from "@cloudscape-design/components/radio-group";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useState } from "react";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { type ApiProblem, describeProblem } from "../api/client.ts";
import { byPosition } from "../shell/by-position.tsx";
import { isFirstStart } from "../view/attention.ts";
import { type ActionIntent, type ActionPlan, appliesVersion, commandLine } from "./action-plan.ts";
import { DURATIONS } from "./maintenance-plan.ts";
import { VersionPreview } from "./version-preview.tsx";

export interface ActionDialogProps {
  readonly intent: ActionIntent;
  readonly plan: ActionPlan;
  readonly module: ModuleView;
  readonly isSending: boolean;
  readonly problem: ApiProblem | null;
  readonly onSend: (dataFrom: string | null, forMs: number | null) => void;
  readonly onClose: () => void;
}

/** The radio value for "all directories are empty". */
const EMPTY = "";

const DEFAULT_DURATION = "3600000";

/** Shared by all actions; `plan.level` selects the confirmation. */
export function ActionDialog(props: ActionDialogProps) {
  const { intent, plan, module, isSending, problem, onSend, onClose } = props;
  const [typed, setTyped] = useState("");
  const [choice, setChoice] = useState<string | null>(null);
  const [duration, setDuration] = useState<string>(DEFAULT_DURATION);
  const dataFrom = choice === EMPTY ? null : choice;
  const forMs = plan.level === "duration" ? Number(duration) : null;
  const isComplete =
    (plan.level !== "typed" || typed === intent.moduleId) &&
    (plan.level !== "choice" || choice !== null);
  const send = () => {
    if (isComplete && plan.blocked === null && !isSending) onSend(dataFrom, forMs);
  };
  return (
    <Modal
      visible
      onDismiss={onClose}
      closeAriaLabel="Close"
      header={plan.title}
      footer={
        <Box float="right">
          <SpaceBetween direction="horizontal" size="xs">
            <Button variant="link" onClick={onClose}>
              Cancel
            </Button>
            <Button
              variant="primary"
              loading={isSending}
              loadingText="Sending request"
              disabled={!isComplete || plan.blocked !== null}
              onClick={send}
            >
              {plan.button}
            </Button>
          </SpaceBetween>
        </Box>
      }
    >
      <SpaceBetween size="m">
        {plan.blocked !== null && (
          <Alert type="warning" header="Action unavailable">
            {plan.blocked}
          </Alert>
        )}
        {plan.loss.length > 0 && (
          <Alert type="error" header="Acknowledged writes may be lost">
            {byPosition(plan.loss, (text) => (
              <div>{text}</div>
            ))}
          </Alert>
        )}
        <div className="any-text">
          {byPosition(plan.sentences, (text) => (
            <Box variant="p">{text}</Box>
          ))}
        </div>
        {appliesVersion(intent, module) && <VersionPreview moduleId={module.id} />}
        <Checks checks={plan.checks} />
        {plan.level === "choice" && (
          <FormField label="Which node has the initial data?">
            <RadioGroup
              value={choice}
              onChange={({ detail }) => setChoice(detail.value)}
              items={[
                ...module.configuration.nodes.map((node) => ({
                  value: node,
                  label: `The data on ${node}`,
                })),
                ...(isFirstStart(module)
                  ? [{ value: EMPTY, label: "Neither: all directories are empty" }]
                  : []),
              ]}
            />
          </FormField>
        )}
        {plan.level === "duration" && (
          <FormField label="Duration">
            <RadioGroup
              value={duration}
              onChange={({ detail }) => setDuration(detail.value)}
              items={DURATIONS.map(({ ms, text }) => ({ value: `${ms}`, label: text }))}
            />
          </FormField>
        )}
        {plan.level === "typed" && (
          <FormField label={`Type ${intent.moduleId} to confirm`}>
            <Input
              value={typed}
              autoComplete={false}
              spellcheck={false}
              onChange={({ detail }) => setTyped(detail.value)}
              onKeyDown={({ detail }) => {
                if (detail.key === "Enter") send();
              }}
            />
          </FormField>
        )}
        {problem !== null && (
          <Alert type="error" header="Request failed">
            {describeProblem(problem)}
            {problem.kind === "refused" && problem.remedy !== "" && <div>{problem.remedy}</div>}
            {problem.kind === "refused" && <Box variant="small">Request {problem.requestId}</Box>}
          </Alert>
        )}
        <CopyToClipboard
          variant="inline"
          textToCopy={commandLine(intent, dataFrom, forMs)}
          textToDisplay={<Box variant="code">{commandLine(intent, dataFrom, forMs)}</Box>}
          copyButtonAriaLabel="Copy as command"
          copySuccessText="Copied"
          copyErrorText="The browser denied clipboard access"
        />
      </SpaceBetween>
    </Modal>
  );
}

function Checks({ checks }: Pick<ActionPlan, "checks">) {
  if (checks.length === 0) return null;
  return (
    <div>
      {byPosition(checks, ({ text, isMet, isWarning }) => (
        <div>
          <StatusIndicator type={isMet ? "success" : isWarning ? "warning" : "error"}>
            <span className="any-text">{text}</span>
          </StatusIndicator>
        </div>
      ))}
    </div>
  );
}
