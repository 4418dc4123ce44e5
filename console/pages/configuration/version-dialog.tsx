import Box from "@cloudscape-design/components/box";
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import RadioGroup from "@cloudscape-design/components/radio-group";
import Spinner from "@cloudscape-design/components/spinner";
import { useState } from "react";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { useAction } from "../../actions/use-action.ts";
import { byPosition } from "../../shell/by-position.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { CommandLine } from "../../shell/command-line.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { Field } from "../../shell/form.tsx";
import { useLoaded } from "../../shell/use-loaded.ts";
import { VersionDiff } from "./version-diff.tsx";

interface VersionDialogProps {
  readonly module: ModuleView;
  /** The version to activate. Passing the active version discards the pending one. */
  readonly version: number;
  readonly onClose: () => void;
}

function labelsOf({ id, versions }: ModuleView, version: number): [title: string, button: string] {
  const active = versions?.active ?? version;
  if (version === active) return [`Discard the pending version of ${id}`, "Discard"];
  return version > active
    ? [`Apply version ${version} of ${id}`, "Apply"]
    : [`Roll back ${id} to version ${version}`, "Roll back"];
}

/** Previews a version change, then applies it or rolls back. */
export function VersionDialog({ module, version, onClose }: VersionDialogProps) {
  const { clusterId } = useCluster();
  const { isSending, problem, send } = useAction(clusterId);
  const input = { c: clusterId, m: module.id, query: { to: version } };
  const { value: preview, problem: refusal } = useLoaded(moduleApi.previewVersionChange, input);
  const [[title, button]] = useState(() => labelsOf(module, version));
  const [dataFrom, setDataFrom] = useState<string | null>(null);
  const steps = preview?.summary.slice(1) ?? [];
  const addsDirectory = preview?.addsPath === true && preview.restarts.length > 0;
  const apply = async () => {
    const request = { kind: "restart", version, dataFrom: dataFrom || undefined } as const;
    if (await send(module.id, request)) onClose();
  };
  const verb =
    button === "Apply" && version === module.configuration.version ? "restart" : "rollback";
  const command = [
    `mirrorfarm --cluster ${clusterId} module ${verb} ${module.id}`,
    ...(verb === "rollback" ? [`--to ${version}`] : []),
    ...(dataFrom ? [`--data-from ${dataFrom}`] : []),
  ];
  return (
    <Dialog
      title={title}
      button={button}
      request={{ isSending, problem: problem ?? refusal }}
      isIncomplete={preview === null || (addsDirectory && dataFrom === null)}
      onSend={() => void apply()}
      onClose={onClose}
    >
      {preview === null && refusal === null && <Spinner />}
      <ul className="marks">
        {byPosition(steps, (line) => (
          <li>{line}</li>
        ))}
      </ul>
      {button === "Roll back" && <Box>A rollback restores scripts and settings, not data.</Box>}
      {addsDirectory && (
        <Field name="dataFrom" label="Which node has the data of the added directory?">
          <RadioGroup
            value={dataFrom}
            onChange={({ detail }) => setDataFrom(detail.value)}
            items={[
              ...module.configuration.nodes.map((node) => ({ value: node, label: node })),
              { value: "", label: "Neither: it is empty" },
            ]}
          />
        </Field>
      )}
      {preview !== null && preview.from !== version && (
        <ExpandableSection headerText={`Differences from version ${preview.from}`}>
          <VersionDiff moduleId={module.id} from={preview.from} to={version} />
        </ExpandableSection>
      )}
      <CommandLine line={command.join(" ")} />
    </Dialog>
  );
}
