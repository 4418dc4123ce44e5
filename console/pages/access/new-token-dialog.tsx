import Select from "@cloudscape-design/components/select";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { useState } from "react";
import { nodeApi } from "#model/contract/routes/node.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { Field } from "../../shell/form.tsx";
import type { ShownSecret } from "../../shell/secret-dialog.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";

const HOUR_MS = 3_600_000;
const LIFETIMES = [
  { value: "1", label: "1 hour" },
  { value: "24", label: "1 day" },
  { value: "168", label: "7 days" },
];

export function NewTokenDialog({
  onClose,
  onCreated,
}: {
  readonly onClose: () => void;
  readonly onCreated: (shown: ShownSecret) => void;
}) {
  const { clusterId, state } = useCluster();
  const request = useRequest(useSession().api);
  const nodes = state?.nodes ?? [];
  const [node, setNode] = useState(nodes.find(({ enrolled }) => !enrolled)?.id ?? "");
  const [hours, setHours] = useState("24");
  const options = nodes.map(({ id, enrolled }) => ({
    value: id,
    label: id,
    labelTag: enrolled ? "joined" : "not joined",
  }));
  const send = async () => {
    const body = { node, expiresInMs: Number(hours) * HOUR_MS };
    const created = await request.send(nodeApi.createToken, { c: clusterId, body });
    if (created === null) return;
    const manual = `echo ${created.token} | mirrorfarm join --url ${created.agentUrl} --node ${node}`;
    onCreated({
      title: `Join token for ${node}`,
      text: `Run this command as root on ${node}.`,
      secret: created.joinCommand ?? manual,
    });
  };
  return (
    <Dialog
      title="Create join token"
      button="Create"
      request={request}
      isIncomplete={node === ""}
      onSend={() => void send()}
      onClose={onClose}
    >
      <SpaceBetween size="m">
        <Field
          name="node"
          label="Node"
          description="To add a node to the cluster, use the Nodes page."
        >
          <Select
            options={options}
            placeholder="Choose a node"
            empty="The cluster has no nodes."
            selectedOption={options.find(({ value }) => value === node) ?? null}
            onChange={({ detail }) => setNode(detail.selectedOption.value ?? node)}
          />
        </Field>
        <Field name="expiresInMs" label="Expires after">
          <Select
            options={LIFETIMES}
            selectedOption={LIFETIMES.find(({ value }) => value === hours) ?? null}
            onChange={({ detail }) => setHours(detail.selectedOption.value ?? hours)}
          />
        </Field>
      </SpaceBetween>
    </Dialog>
  );
}
