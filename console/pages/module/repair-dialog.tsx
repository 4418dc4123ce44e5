import Alert from "@cloudscape-design/components/alert";
import RadioGroup from "@cloudscape-design/components/radio-group";
import Textarea from "@cloudscape-design/components/textarea";
import { type ReactNode, useState } from "react";
import { operationApi } from "#model/contract/routes/operation.ts";
import { REPAIR_PATHS_MAX, RepairPaths } from "#model/contract/status/comparison.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useAction } from "../../actions/use-action.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { Field } from "../../shell/form.tsx";
import { usePolledRoute } from "../../shell/use-polled-route.ts";
import { differingPaths } from "../../view/comparison-view.ts";

const POLL_MS = 1000;
const ALERT_TYPES = {
  running: "info",
  done: "success",
  failed: "error",
  unknown: "warning",
} as const;

interface RepairDialogProps {
  readonly module: ModuleView;
  readonly onClose: () => void;
}

/** Polls its own operation, because the cluster's stream omits kinds that released clients reject. */
export function RepairDialog({ module, onClose }: RepairDialogProps): ReactNode {
  const { clusterId } = useCluster();
  const { isSending, problem, send, accepted } = useAction(clusterId);
  const [text, setText] = useState(differingPaths(module).join("\n"));
  const [dataFrom, setDataFrom] = useState("");
  const polled = usePolledRoute(
    operationApi.get,
    accepted && { id: accepted.id, query: { cluster: clusterId } },
    POLL_MS,
  );
  const operation = polled.value ?? accepted;
  const paths = text.split("\n").filter((line) => line.trim() !== "");
  const isDone = operation?.state === "done";
  return (
    <Dialog
      title={`Repair files of ${module.id}`}
      button={isDone ? "Done" : "Repair"}
      request={{
        isSending: isSending || operation?.state === "running",
        problem: problem ?? polled.problem,
      }}
      isIncomplete={dataFrom === "" || !RepairPaths.safeParse(paths).success}
      onSend={isDone ? onClose : () => void send(module.id, { kind: "repair", dataFrom, paths })}
      onClose={onClose}
    >
      <Field
        name="paths"
        label="Paths"
        constraintText={`Up to ${REPAIR_PATHS_MAX} absolute paths, one per line. A directory stands for everything below it.`}
      >
        <Textarea
          value={text}
          spellcheck={false}
          onChange={({ detail }) => setText(detail.value)}
        />
      </Field>
      <Field
        name="dataFrom"
        label="Node with the correct version"
        description="The application keeps running. The other node's version is set aside."
      >
        <RadioGroup
          value={dataFrom}
          items={module.nodes.map(({ nodeId }) => ({ value: nodeId, label: nodeId }))}
          onChange={({ detail }) => setDataFrom(detail.value)}
        />
      </Field>
      {operation !== null && (
        <Alert type={ALERT_TYPES[operation.state]}>
          {operation.steps[0]?.text || operation.text}
        </Alert>
      )}
    </Dialog>
  );
}
