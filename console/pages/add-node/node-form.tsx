import ColumnLayout from "@cloudscape-design/components/column-layout";
import Input from "@cloudscape-design/components/input";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { type FormEvent, useState } from "react";
import type { TokenRequest } from "#model/contract/access/enrolment.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import type { ClusterState } from "../../api/cluster-state.ts";
import { Field } from "../../shell/form.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { addressError, nextNodeName, nodeNameError } from "../../view/join-checks.ts";

interface NodeFormProps {
  readonly state: ClusterState;
  readonly isSending: boolean;
  readonly onSubmit: (request: TokenRequest) => Promise<boolean>;
}

export function NodeForm({ state, isSending, onSubmit }: NodeFormProps) {
  const { nodes, cluster } = state;
  const [name, setName] = useState(() => nextNodeName(nodes));
  const [texts, setTexts] = useState<ReadonlyMap<string, string>>(new Map());
  const [isTried, setTried] = useState(false);
  const node = name.trim();
  const others = nodes.filter(({ id }) => id !== node);
  const nameError = nodeNameError(node, nodes);
  const fields = cluster.settings.networks.map((network) => {
    const address = texts.get(network)?.trim() ?? "";
    return { network, address, error: addressError(address, others) };
  });
  const submit = async (event: FormEvent) => {
    event.preventDefault();
    setTried(true);
    if (isSending || nameError !== null || fields.some(({ error }) => error !== null)) return;
    const addresses = Object.fromEntries(fields.map(({ network, address }) => [network, address]));
    if (!(await onSubmit({ node, addresses }))) return;
    setName(nextNodeName(nodes, [node]));
    setTexts(new Map());
    setTried(false);
  };
  return (
    <form onSubmit={(event) => void submit(event)}>
      <SpaceBetween size="m">
        <ColumnLayout columns={2}>
          <Field
            name="node"
            label="Node name"
            constraintText="Lowercase letters, digits, dots and hyphens."
            error={isTried && nameError}
          >
            <Input value={name} onChange={({ detail }) => setName(detail.value)} />
          </Field>
          {fields.map(({ network, error }) => (
            <Field
              name={`addresses.${network}`}
              key={network}
              label={fields.length === 1 ? "Address" : `Address on network ${network}`}
              constraintText="The IP address or DNS name at which other nodes reach it."
              error={isTried && error}
            >
              <Input
                value={texts.get(network) ?? ""}
                onChange={({ detail }) => setTexts(new Map(texts).set(network, detail.value))}
              />
            </Field>
          ))}
        </ColumnLayout>
        <GatedButton
          requires={nodeApi.createToken}
          variant="primary"
          loading={isSending}
          loadingText="Creating"
        >
          Create join line
        </GatedButton>
      </SpaceBetween>
    </form>
  );
}
