import Container from "@cloudscape-design/components/container";
import Header from "@cloudscape-design/components/header";
import RadioGroup from "@cloudscape-design/components/radio-group";
import SpaceBetween from "@cloudscape-design/components/space-between";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import { useState } from "react";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { unchecked } from "#model/contract/routes/request.ts";
import { TIE_BREAKER_EFFECT, tieBreakerText } from "#model/states/tie-breaker.ts";
import { timersInUse } from "#model/states/timers-in-use.ts";
import type { ClusterState } from "../../api/cluster-state.ts";
import { CommandLine } from "../../shell/command-line.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { Field } from "../../shell/form.tsx";
import { GatedButton } from "../../shell/permissions.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { TIMER_CHOICES } from "../../view/timer-profiles.ts";

export function TimersSection({ state }: { readonly state: ClusterState }) {
  const [isChanging, setChanging] = useState(false);
  const { timers } = state.cluster.settings;
  const pending = timersInUse(state.modules).filter(({ profile }) => profile !== timers);
  const button = (
    <GatedButton requires={clusterApi.configure} onClick={() => setChanging(true)}>
      Change profile
    </GatedButton>
  );
  return (
    <Container
      header={
        <Header variant="h2" actions={button}>
          Failure detection
        </Header>
      }
    >
      <SpaceBetween size="xs">
        <div>
          Timer profile: {timers}.{" "}
          {TIMER_CHOICES.find(({ value }) => value === timers)?.description}
        </div>
        {pending.map(({ moduleId, nodeId, profile }) => (
          <StatusIndicator key={`${moduleId}/${nodeId}`} type="pending">
            {moduleId} on {nodeId}{" "}
            {profile === null ? "is not reporting its profile" : `still uses ${profile}`}
          </StatusIndicator>
        ))}
        <div>
          Tie-breaker: {tieBreakerText(state.cluster.settings)}. {TIE_BREAKER_EFFECT} Change it with{" "}
          <code>mirrorfarm cluster tie-breaker</code>.
        </div>
      </SpaceBetween>
      {isChanging && <ChangeDialog state={state} onClose={() => setChanging(false)} />}
    </Container>
  );
}

interface ChangeDialogProps {
  readonly state: ClusterState;
  readonly onClose: () => void;
}

function ChangeDialog({ state: { clusterId, cluster }, onClose }: ChangeDialogProps) {
  const request = useRequest(useSession().api);
  const [timers, setTimers] = useState<string>(cluster.settings.timers);
  const save = async () => {
    const body = unchecked({ timers, seenVersion: cluster.version });
    if (await request.send(clusterApi.configure, { c: clusterId, body })) onClose();
  };
  return (
    <Dialog
      title={`Change the timer profile of ${clusterId}`}
      button="Save"
      request={request}
      onSend={() => void save()}
      onClose={onClose}
    >
      <Field
        name="timers"
        label="Timer profile"
        description="The nodes apply it within seconds. Nothing restarts."
      >
        <RadioGroup
          value={timers}
          items={TIMER_CHOICES}
          onChange={({ detail }) => setTimers(detail.value)}
        />
      </Field>
      <CommandLine line={`mirrorfarm --cluster ${clusterId} cluster timers ${timers}`} />
    </Dialog>
  );
}
