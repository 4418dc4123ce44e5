import Box from "@cloudscape-design/components/box";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import Steps from "@cloudscape-design/components/steps";
import type { ReceivedJob, ReceivedTask } from "#model/contract/jobs/received-jobs.ts";
import {
  isBackupKind,
  STATE_STYLES,
  stepStyle,
  stepTitle,
  visibleSteps,
} from "#model/jobs/job-text.ts";
import { byPosition } from "../../shell/by-position.tsx";
import { INDICATOR_OF_TONE } from "../../view/node-appearance.ts";

type State = keyof typeof STATE_STYLES;

const indicatorOf = (state: State) => INDICATOR_OF_TONE[STATE_STYLES[state].tone];

export function StateBadge({ state }: { readonly state: State }) {
  return <StatusIndicator type={indicatorOf(state)}>{STATE_STYLES[state].word}</StatusIndicator>;
}

/** A job's state and status text; screen readers announce changes. */
export function JobResult({ job }: { readonly job: ReceivedJob }) {
  return (
    <div role="status" className="any-text">
      <StateBadge state={job.state} />: {job.text}
    </div>
  );
}

function TaskSteps({ task, name }: { readonly task: ReceivedTask; readonly name: string }) {
  if (task.steps.length === 0) return <div className="any-text">{task.text}</div>;
  return (
    <Steps
      ariaLabel={`Steps for ${name}`}
      steps={visibleSteps(task).map((step) => ({
        status: INDICATOR_OF_TONE[stepStyle(step).tone],
        statusIconAriaLabel: stepStyle(step).word,
        header: stepTitle(step),
        details: <span className="any-text">{step.text}</span>,
      }))}
    />
  );
}

/** A job's steps. A patch shows only its canary and its running or failed clusters. */
export function JobSteps({ job }: { readonly job: ReceivedJob }) {
  const isPatch = ["patch", "upgrade", "update"].includes(job.kind);
  const nameOf = (task: ReceivedTask): string => (isPatch ? task.clusterId : task.moduleId);
  const tasks = job.tasks.filter(
    ({ wave, state }) => !isPatch || wave === 0 || ["running", "failed", "unknown"].includes(state),
  );
  return (
    <SpaceBetween size="s">
      {byPosition(job.move?.notes, (note) => (
        <StatusIndicator type="warning" wrapText>
          {note}
        </StatusIndicator>
      ))}
      {tasks.map((task) => (
        <div key={nameOf(task)}>
          {!["drill", "move", "protect"].includes(job.kind) && !isBackupKind(job.kind) && (
            <Box fontWeight="bold">{nameOf(task)}</Box>
          )}
          <TaskSteps task={task} name={nameOf(task)} />
        </div>
      ))}
    </SpaceBetween>
  );
}
