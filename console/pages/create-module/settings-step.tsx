import Alert from "@cloudscape-design/components/alert";
import Checkbox from "@cloudscape-design/components/checkbox";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { sentence } from "../../api/client.ts";
import { ParameterFields } from "../../editor/parameter-fields.tsx";
import { ProblemList } from "../../editor/problem-list.tsx";
import { byPosition } from "../../shell/by-position.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { Field } from "../../shell/form.tsx";
import { RouteLink } from "../../shell/route-link.tsx";
import type { WizardState } from "./use-wizard.ts";

export function SettingsStep({ wizard }: { readonly wizard: WizardState }) {
  const { clusterId, state } = useCluster();
  const { draft, setDraft, nodes, setNodes, validation, isRefused } = wizard;
  const { discovery } = validation;
  const nodesError = validation.problems.find(({ field }) => field === "nodes")?.message;
  if (draft === null) return null;
  return (
    <SpaceBetween size="l">
      <Container
        header={
          <Header variant="h2" description="A mirror needs exactly two, a farm at least two.">
            Nodes
          </Header>
        }
      >
        <Field name="nodes" error={nodesError && sentence(nodesError)}>
          <SpaceBetween direction="horizontal" size="l">
            {state?.nodes.length === 0 && (
              <RouteLink href={`/c/${clusterId}/add-node`}>Add a node first</RouteLink>
            )}
            {state?.nodes.map(({ id, enrolled }) => (
              <Checkbox
                key={id}
                checked={nodes.includes(id)}
                onChange={({ detail }) =>
                  setNodes(
                    detail.checked ? [...nodes, id].sort() : nodes.filter((other) => other !== id),
                  )
                }
              >
                {enrolled ? id : `${id} (not joined)`}
              </Checkbox>
            ))}
          </SpaceBetween>
        </Field>
      </Container>
      {discovery !== undefined && (
        <Alert type={discovery.conflict ? "warning" : "info"} header="Installation on the nodes">
          {byPosition(discovery.notes, (note) => (
            <div>{note}</div>
          ))}
          {discovery.conflict}
        </Alert>
      )}
      <Container header={<Header variant="h2">Parameters</Header>}>
        <ParameterFields
          draft={draft}
          validation={validation}
          showsMissing={isRefused}
          onChange={setDraft}
        />
      </Container>
      {isRefused && <ProblemList validation={validation} />}
    </SpaceBetween>
  );
}
