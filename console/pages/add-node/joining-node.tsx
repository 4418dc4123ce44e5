import Alert from "@cloudscape-design/components/alert";
import Box from "@cloudscape-design/components/box";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { TokenAnswer } from "#model/contract/access/enrolment.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import type { NodeView } from "#model/contract/status/snapshot.ts";
import { byPosition } from "../../shell/by-position.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { CodeBlock } from "../../shell/code-block.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { momentText } from "../../view/format.ts";
import { joinChecks, joinLine } from "../../view/join-checks.ts";

interface JoiningNodeProps {
  readonly node: NodeView;
  readonly token: TokenAnswer | null;
  readonly onCreateToken: () => void;
  readonly onRemove: () => void;
}

/** A node's join line until it has joined, and its live checks. */
export function JoiningNode({ node, token, onCreateToken, onRemove }: JoiningNodeProps) {
  const { isStale } = useCluster();
  return (
    <section aria-label={node.id}>
      <Container
        header={
          <Header
            variant="h2"
            description={Object.values(node.addresses).join(", ")}
            actions={
              !node.enrolled && (
                <SpaceBetween direction="horizontal" size="xs">
                  <GatedButton requires={clusterApi.configure} onClick={onRemove}>
                    Remove
                  </GatedButton>
                  <GatedButton requires={nodeApi.createToken} onClick={onCreateToken}>
                    New join line
                  </GatedButton>
                </SpaceBetween>
              )
            }
          >
            {node.id}
          </Header>
        }
      >
        <SpaceBetween size="m">
          {!node.enrolled && token !== null && <JoinLine node={node} token={token} />}
          <div className="any-text">
            {byPosition(joinChecks(node, isStale), ({ outcome, text, fix }) => (
              <div>
                <StatusIndicator type={outcome} wrapText>
                  <span className="any-text">{text}</span>
                </StatusIndicator>
                {fix !== undefined && (
                  <Box variant="small" display="block">
                    {fix}
                  </Box>
                )}
              </div>
            ))}
          </div>
        </SpaceBetween>
      </Container>
    </section>
  );
}

function JoinLine({ node, token }: { readonly node: NodeView; readonly token: TokenAnswer }) {
  const line = joinLine(token, node);
  if (line === null) {
    return (
      <Alert type="warning" header="The control plane listens on loopback only">
        Restart it with --url ADDRESS, then create a new join line.
      </Alert>
    );
  }
  return (
    <SpaceBetween size="xs">
      <Box>
        Run this line on {node.id} as root. It joins the cluster and checks the kernel, FUSE, the
        clock and the ports. It contains a secret, works once and expires at{" "}
        {momentText(token.expiresAtMs)}.
      </Box>
      <CodeBlock text={line} name="join line" />
    </SpaceBetween>
  );
}
