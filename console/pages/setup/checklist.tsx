import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import List from "@cloudscape-design/components/list";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useState } from "react";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import type { ClusterState } from "../../api/cluster-state.ts";
import { GatedButton, useDenial } from "../../shell/permissions.tsx";
import { setupSteps } from "../../view/setup-steps.ts";

/** The first-run checklist; `state` is null before the first cluster exists. */
export function Checklist({ state }: { readonly state: ClusterState | null }) {
  const clusterId = state?.clusterId ?? null;
  const [isDismissed, dismiss] = useDismissed(`mirrorfarm-checklist/${clusterId}`);
  const isAdmin = useDenial()(clusterApi.configure) === null;
  if (state !== null && (isDismissed || !isAdmin)) return null;
  const steps = setupSteps(state);
  const next = steps.find(({ isDone }) => !isDone);
  return (
    <Container
      header={
        <Header
          variant="h2"
          description={`${steps.filter(({ isDone }) => isDone).length} of ${steps.length} steps done`}
          actions={state !== null && <Button onClick={dismiss}>Hide checklist</Button>}
        >
          Get started
        </Header>
      }
    >
      <List
        tagOverride="ol"
        ariaLabel="Setup steps"
        items={steps}
        renderItem={(step) => ({
          id: step.title,
          content: (
            <StatusIndicator
              type={step.isDone ? "success" : step === next ? "in-progress" : "pending"}
              iconAriaLabel={step.isDone ? "Done" : "Not done"}
              {...(step === next ? { colorOverride: "blue" } : {})}
            >
              {step.title}
            </StatusIndicator>
          ),
          secondaryContent: !step.isDone && <Box color="text-body-secondary">{step.text}</Box>,
          actions: step === next && step.link !== null && (
            <GatedButton requires={clusterApi.configure} variant="primary" href={step.link.href}>
              {step.link.text}
            </GatedButton>
          ),
        })}
      />
    </Container>
  );
}

/** Remembers the dismissal in this browser, unless its storage is disabled. */
function useDismissed(key: string): readonly [boolean, () => void] {
  const [isDismissed, setDismissed] = useState(() => {
    try {
      return window.localStorage.getItem(key) !== null;
    } catch {
      return false;
    }
  });
  const dismiss = () => {
    setDismissed(true);
    try {
      window.localStorage.setItem(key, "hidden");
    } catch {
      // Hidden until the page is closed.
    }
  };
  return [isDismissed, dismiss];
}
