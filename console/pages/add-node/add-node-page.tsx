import Container from "@cloudscape-design/components/container";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Spinner from "@cloudscape-design/components/spinner";
import { useState } from "react";
import type { TokenAnswer, TokenRequest } from "#model/contract/access/enrolment.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { RequestForm } from "../../shell/form.tsx";
import { GatedButton, gatedPage } from "../../shell/permissions.tsx";
import { useSession } from "../../shell/session.tsx";
import { supportedPage } from "../../shell/support.tsx";
import { usePage } from "../../shell/use-page.ts";
import { useRequest } from "../../shell/use-request.ts";
import { JoiningNode } from "./joining-node.tsx";
import { NodeForm } from "./node-form.tsx";

export const AddNodePage = gatedPage(
  "Add node",
  nodeApi.createToken,
  supportedPage("Add node", "addNode", AddNode),
);

function AddNode() {
  const { clusterId, state } = useCluster();
  usePage(`Add node · ${clusterId}`);
  const request = useRequest(useSession().api);
  // Tokens are shown once, and live only in this page.
  const [tokens, setTokens] = useState<ReadonlyMap<string, TokenAnswer>>(new Map());
  const createToken = async (body: TokenRequest): Promise<boolean> => {
    const token = await request.send(nodeApi.createToken, { c: clusterId, body });
    if (token !== null) setTokens((previous) => new Map(previous).set(token.node, token));
    return token !== null;
  };
  const remove = (nodeId: string) => {
    const body = {
      nodes: state?.cluster.settings.nodes.filter(({ id }) => id !== nodeId),
      seenVersion: state?.cluster.version,
    };
    void request.send(clusterApi.configure, { c: clusterId, body });
  };
  const nodes = state?.nodes ?? [];
  const isReady = nodes.filter(({ enrolled }) => enrolled).length >= 2;
  return (
    <ContentLayout
      header={
        <Header
          variant="h1"
          description="A node is a Linux machine with systemd and curl; its join line installs the agent. A mirror needs two nodes."
          actions={
            isReady && (
              <GatedButton requires={moduleApi.installDraft} href={`/c/${clusterId}/create-module`}>
                Create module
              </GatedButton>
            )
          }
        >
          Add node
        </Header>
      }
    >
      <SpaceBetween size="l">
        <Container>
          {state === null ? (
            <Spinner />
          ) : (
            <RequestForm problem={request.problem}>
              <NodeForm state={state} isSending={request.isSending} onSubmit={createToken} />
            </RequestForm>
          )}
        </Container>
        {nodes
          .toSorted((a, b) => Number(a.enrolled) - Number(b.enrolled))
          .map((node) => (
            <JoiningNode
              key={node.id}
              node={node}
              token={tokens.get(node.id) ?? null}
              onCreateToken={() => void createToken({ node: node.id })}
              onRemove={() => remove(node.id)}
            />
          ))}
      </SpaceBetween>
    </ContentLayout>
  );
}
