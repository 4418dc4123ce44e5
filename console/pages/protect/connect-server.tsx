import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import Form from "@cloudscape-design/components/form";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { ReactNode } from "react";
import type { SourceInvitation } from "#model/contract/protect/machine.ts";
import { inspectionApi } from "#model/contract/routes/inspection.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { CodeBlock } from "../../shell/code-block.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { usePolledRoute } from "../../shell/use-polled-route.ts";
import type { Request } from "../../shell/use-request.ts";

const POLL_MS = 1_000;

interface ConnectServerProps {
  readonly address: string;
  readonly invitation: SourceInvitation;
  readonly request: Request;
  readonly onBack: () => void;
  readonly onInspect: () => void;
}

/** The line for a server that is to move into a machine, and whether it has connected. */
export function ConnectServer(props: ConnectServerProps): ReactNode {
  const {
    address,
    invitation: { node, command },
    request,
    onBack,
    onInspect,
  } = props;
  const c = useCluster().clusterId;
  const { value, problem } = usePolledRoute(
    inspectionApi.source,
    { c, query: { address, node } },
    POLL_MS,
  );
  const isConnected = value?.isConnected === true && problem === null;
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <Button onClick={onBack}>Back</Button>
      <Button
        variant="primary"
        loading={request.isSending}
        loadingText="Inspecting"
        disabled={!isConnected}
        disabledReason={`Run the line on ${address} first.`}
        onClick={onInspect}
      >
        Inspect
      </Button>
    </SpaceBetween>
  );
  return (
    <Form actions={actions}>
      <Container header={<Header variant="h2">Connect {address}</Header>}>
        <SpaceBetween size="m">
          <Box>Run this line on {address}. It contains a secret, and installs nothing.</Box>
          <CodeBlock text={command} name="line for the server" />
          <StatusIndicator type={isConnected ? "success" : "loading"}>
            {request.progress ?? (isConnected ? `Connected to ${node}` : `Waiting for ${address}`)}
          </StatusIndicator>
          <ProblemAlert problem={request.problem ?? problem} />
        </SpaceBetween>
      </Container>
    </Form>
  );
}
