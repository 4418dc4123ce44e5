import Alert from "@cloudscape-design/components/alert";
import Container from "@cloudscape-design/components/container";
import KeyValuePairs from "@cloudscape-design/components/key-value-pairs";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { shellWord } from "#model/shared/shell-word.ts";
import { ProblemList } from "../../editor/problem-list.tsx";
import { byPosition } from "../../shell/by-position.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { CommandLine } from "../../shell/command-line.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { UPLOAD } from "./source-step.tsx";
import type { WizardState } from "./use-wizard.ts";

const lines = (texts: readonly string[]) =>
  texts.length === 0 ? "None" : byPosition(texts, (text) => <div>{text}</div>);

export function ReviewStep({ wizard }: { readonly wizard: WizardState }) {
  const { clusterId, state } = useCluster();
  const { source, draft, nodes, validation, problem } = wizard;
  const { name, template, file } = source.choice;
  const values = Object.entries(validation.result?.source.values ?? {}).map((entry) =>
    entry.join("="),
  );
  const resources = validation.result?.added ?? [];
  const edited = [...(draft?.files.keys() ?? [])];
  const command = [
    `mirrorfarm --cluster ${clusterId} module`,
    template === UPLOAD
      ? `install ${shellWord(file?.name ?? "")} --name ${name}`
      : `create ${name} --template ${template}`,
    `--nodes ${nodes.join(",")}`,
    ...values.map((value) => `--set ${shellWord(value)}`),
  ];
  const usesArp =
    state?.cluster.settings.addressDriver === "arp" && resources.some(({ kind }) => kind === "vip");
  if (validation.result === null) return <ProblemList validation={validation} />;
  return (
    <SpaceBetween size="l">
      <Container>
        <div className="any-text">
          <SpaceBetween size="l">
            <KeyValuePairs
              columns={3}
              items={[
                { label: "Name", value: name },
                { label: "Source", value: template === UPLOAD ? file?.name : template },
                { label: "Nodes", value: nodes.join(", ") },
                { label: "Resources", value: lines(resources.map(({ text }) => text)) },
                { label: "Parameter values", value: lines(values) },
                { label: "Edited files", value: lines(edited) },
              ]}
            />
            <ProblemList validation={validation} />
            {edited.length === 0 && <CommandLine line={command.join(" ")} />}
          </SpaceBetween>
        </div>
      </Container>
      <Alert>
        The module is created stopped. Its nodes check it, and leave the application and its data
        alone until you start it.
        {usesArp &&
          " This cluster moves virtual IPs by ARP. In a cloud, select an address driver in Settings."}
      </Alert>
      <ProblemAlert problem={problem} />
    </SpaceBetween>
  );
}
