/** A rehearsal and a sync. Each runs on the standby, and continues if its dialog is closed. */

import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Checkbox from "@cloudscape-design/components/checkbox";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import Textarea from "@cloudscape-design/components/textarea";
import { type ReactNode, useEffect, useEffectEvent, useState } from "react";
import type { StartedRun, SyncRequest } from "#model/contract/protect/standby.ts";
import { standbyApi } from "#model/contract/routes/standby.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { problemsOf } from "#model/states/problems.ts";
import { useCluster } from "../../../shell/cluster-context.tsx";
import { CommandLine } from "../../../shell/command-line.tsx";
import { Dialog, type DialogProps } from "../../../shell/dialog.tsx";
import { Field } from "../../../shell/form.tsx";
import { useSession } from "../../../shell/session.tsx";
import { usePolledRoute } from "../../../shell/use-polled-route.ts";
import { useRequest } from "../../../shell/use-request.ts";

const POLL_MS = 1_000;
const INDICATORS = {
  running: "loading",
  done: "success",
  failed: "error",
  skipped: "warning",
} as const;

/** A difference names the CLI option that selects it. */
const SELECTIONS: Readonly<Record<string, string>> = {
  "--all": " (with the whole node)",
  "--path": " (if you add its path)",
};

interface StandbyDialogProps {
  readonly module: ModuleView;
  readonly onClose: () => void;
}

interface FollowedRun {
  readonly run: StartedRun | null;
  readonly request: DialogProps["request"];
  readonly start: (kind: "rehearse" | "sync", body?: SyncRequest) => void;
}

function useRun(m: string): FollowedRun {
  const { clusterId: c } = useCluster();
  const { send, isSending, problem } = useRequest(useSession().api);
  const [run, setRun] = useState<StartedRun | null>(null);
  const isRunning = run?.state === "running";
  const input = isRunning ? { c, n: run.nodeId, id: run.runId } : null;
  const polled = usePolledRoute(standbyApi.run, input, POLL_MS);
  const current = isRunning && polled.value !== null ? { ...run, ...polled.value } : run;
  if (isRunning && current?.state !== "running") setRun(current);
  return {
    run: current,
    request: { isSending: isSending || isRunning, problem: problem ?? polled.problem },
    start: (kind, body = {}) => void send(standbyApi[kind], { c, m, body }).then(setRun),
  };
}

function RunResult({ run }: { readonly run: StartedRun | null }): ReactNode {
  return (
    <div role="status" className="any-text">
      {run !== null && (
        <StatusIndicator type={INDICATORS[run.state]} wrapText>
          {run.nodeId}: {run.text}
        </StatusIndicator>
      )}
      <ul className="marks">
        {[...new Set(run?.details)].map((line) => (
          <li key={line}>
            {line.replace(/ \((--all|--path)\)$/, (_, option) => SELECTIONS[option] ?? "")}
          </li>
        ))}
      </ul>
    </div>
  );
}

export function RehearseDialog({ module: { id }, onClose }: StandbyDialogProps): ReactNode {
  const { clusterId } = useCluster();
  const { run, request, start } = useRun(id);
  const isDone = run?.state === "done";
  return (
    <Dialog
      title={`Rehearse a failover of ${id}`}
      button={isDone ? "Done" : "Start the rehearsal"}
      request={request}
      onSend={isDone ? onClose : () => start("rehearse")}
      onClose={onClose}
    >
      <Box variant="p">
        The secondary starts the application in a disposable copy. The primary keeps serving.
      </Box>
      <RunResult run={run} />
      <CommandLine line={`mirrorfarm --cluster ${clusterId} rehearse ${id}`} />
    </Dialog>
  );
}

/** Lists the differences first, because a sync replaces files and packages on the standby. */
export function SyncDialog({ module: { id, nodes }, onClose }: StandbyDialogProps): ReactNode {
  const { clusterId } = useCluster();
  const [comparison, sync] = [useRun(id), useRun(id)];
  const compare = useEffectEvent(() => comparison.start("sync", { dryRun: true }));
  useEffect(() => compare(), []);
  const [all, setAll] = useState(false);
  const [pathText, setPathText] = useState("");
  const paths = pathText
    .split("\n")
    .map((path) => path.trim())
    .filter(Boolean);
  const options = [all ? " --all" : "", ...paths.map((path) => ` --path ${shellWord(path)}`)];
  const isDone = sync.run?.state === "done";
  const isNewer = problemsOf(nodes).some(({ actions }) => actions?.includes("switchBack"));
  return (
    <Dialog
      title={`Sync the standby of ${id}`}
      button={isDone ? "Done" : "Sync"}
      request={{ ...sync.request, problem: sync.request.problem ?? comparison.request.problem }}
      isIncomplete={comparison.run === null || comparison.run.state === "running"}
      onSend={
        isDone
          ? onClose
          : () => sync.start("sync", { ...(all && { all }), ...(paths.length > 0 && { paths }) })
      }
      onClose={onClose}
    >
      <Box variant="p">
        The standby gets the application's packages, units, programs and accounts from the serving
        node.
      </Box>
      {!isDone && (
        <Checkbox
          checked={all}
          description="Also its settings, and the packages and accounts of other services."
          onChange={({ detail }) => setAll(detail.checked)}
        >
          Sync the whole node
        </Checkbox>
      )}
      {!isDone && (
        <Field
          name="paths"
          label="Additional paths"
          description="Optional, one path per line. The standby's own files there are replaced."
        >
          <Textarea
            rows={2}
            value={pathText}
            onChange={({ detail }) => setPathText(detail.value)}
          />
        </Field>
      )}
      {isNewer && (
        <Alert type="warning">
          The standby has newer changes, which a sync leaves open. To apply them, switch over first.
        </Alert>
      )}
      <RunResult run={sync.run ?? comparison.run} />
      <CommandLine
        line={`mirrorfarm --cluster ${clusterId} module sync ${id}${options.join("")}`}
      />
    </Dialog>
  );
}
