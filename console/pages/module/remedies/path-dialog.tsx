/** `module path add` and `module path ignore`: creates the next version, then offers to apply it. */
import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Input from "@cloudscape-design/components/input";
import { type ReactNode, useState } from "react";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import type { LocatedProblem } from "#model/states/problems.ts";
import { whyNotListable } from "#model/units/paths/listable-path.ts";
import { useCluster } from "../../../shell/cluster-context.tsx";
import { CommandLine } from "../../../shell/command-line.tsx";
import { Dialog } from "../../../shell/dialog.tsx";
import { Field } from "../../../shell/form.tsx";
import { useSession } from "../../../shell/session.tsx";
import { useRequest } from "../../../shell/use-request.ts";
import { servingNodeOf } from "../../../view/node-appearance.ts";
import { VersionDialog } from "../../configuration/version-dialog.tsx";

const TEXTS = {
  add: { verb: "Replicate", effect: "The mirror replicates this directory or file too." },
  ignore: {
    verb: "Ignore",
    effect: "Each node keeps its own copy, so a failover does not carry its changes over.",
  },
} as const;

interface PathDialogProps {
  readonly module: ModuleView;
  readonly action: keyof typeof TEXTS;
  readonly problem: LocatedProblem | undefined;
  readonly onClose: () => void;
}

function obstacleOf({ module, action, problem }: PathDialogProps): string | null {
  const pending = module.versions?.pending ?? null;
  if (pending !== null)
    return `Version ${pending} is pending. Apply or discard it under Configuration first.`;
  const serving = servingNodeOf(module)?.nodeId;
  // The last primary goes first after the restart, so it must have the data of all paths.
  const isElsewhere = action === "add" && problem?.path !== undefined && problem.nodeId !== serving;
  return isElsewhere && serving !== undefined
    ? `${problem.nodeId} has the data of this path. Switch over to it first.`
    : null;
}

export function PathDialog(props: PathDialogProps): ReactNode {
  const { module, action, problem, onClose } = props;
  const { clusterId } = useCluster();
  const request = useRequest(useSession().api);
  const [typed, setTyped] = useState(problem?.path ?? "");
  const [seenVersion] = useState(module.configuration.version);
  const [version, setVersion] = useState<number | null>(null);
  if (version !== null)
    return <VersionDialog module={module} version={version} onClose={onClose} />;
  const { verb, effect } = TEXTS[action];
  const path = typed.trim();
  const [pathError, obstacle] = [
    whyNotListable(path),
    request.isSending ? null : obstacleOf(props),
  ];
  const save = async (): Promise<void> => {
    const body = { action, paths: [path], seenVersion };
    const saved = await request.send(moduleApi.changePaths, { c: clusterId, m: module.id, body });
    if (saved !== null) setVersion(saved.module.version);
  };
  return (
    <Dialog
      title={`${verb} a path of ${module.id}`}
      button="Save and review"
      request={request}
      isIncomplete={pathError !== null || obstacle !== null}
      onSend={() => void save()}
      onClose={onClose}
    >
      <Box variant="p">
        {effect} This saves a new version, which stays pending until you apply it in the next step.
      </Box>
      <Field
        name="paths"
        label="Path"
        error={path !== "" && pathError && `Invalid path: ${pathError}.`}
      >
        <Input
          value={typed}
          placeholder="/srv/uploads"
          onChange={({ detail }) => setTyped(detail.value)}
        />
      </Field>
      {obstacle !== null && <Alert type="warning">{obstacle}</Alert>}
      {request.progress !== null && <Box color="text-body-secondary">{request.progress}</Box>}
      <CommandLine
        line={`mirrorfarm --cluster ${clusterId} module path ${action} ${module.id} ${shellWord(path || "PATH")}`}
      />
    </Dialog>
  );
}
