import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import Form from "@cloudscape-design/components/form";
import Header from "@cloudscape-design/components/header";
import Input from "@cloudscape-design/components/input";
import RadioGroup from "@cloudscape-design/components/radio-group";
import SpaceBetween from "@cloudscape-design/components/space-between";
import { type FormEvent, useState } from "react";
import { useNavigate } from "react-router";
import { ClusterName } from "#model/contract/common.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { unchecked } from "#model/contract/routes/request.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { CommandLine } from "../../shell/command-line.tsx";
import { Field, RequestForm } from "../../shell/form.tsx";
import { gatedPage } from "../../shell/permissions.tsx";
import { useSession } from "../../shell/session.tsx";
import { usePage } from "../../shell/use-page.ts";
import { useRequest } from "../../shell/use-request.ts";
import { fieldError } from "../../view/form-text.ts";
import { TIMER_CHOICES } from "../../view/timer-profiles.ts";

export const CreateClusterPage = gatedPage("Create cluster", clusterApi.configure, CreateCluster);

function CreateCluster() {
  usePage("Create cluster");
  const navigate = useNavigate();
  const request = useRequest(useSession().api);
  const [text, setText] = useState("");
  const [timers, setTimers] = useState("default");
  const [tried, setTried] = useState<string | null>(null);
  const name = text.trim();
  const invalid = fieldError(ClusterName, name);
  const isTaken = request.problem?.kind === "refused" && request.problem.code === "stale";
  const taken = isTaken && tried === name ? `Cluster ${name} already exists.` : null;
  const create = async (event: FormEvent) => {
    event.preventDefault();
    setTried(name);
    if (invalid !== null || request.isSending) return;
    const body = unchecked({ timers, seenVersion: 0 });
    if (await request.send(clusterApi.configure, { c: name, body })) void navigate(`/c/${name}`);
  };
  return (
    <form onSubmit={(event) => void create(event)}>
      <Form
        header={<Header variant="h1">Create cluster</Header>}
        actions={
          <SpaceBetween direction="horizontal" size="xs">
            <Button formAction="none" variant="link" onClick={() => void navigate("/")}>
              Cancel
            </Button>
            <Button variant="primary" loading={request.isSending} loadingText="Creating">
              Create cluster
            </Button>
          </SpaceBetween>
        }
      >
        <Container>
          <RequestForm size="l" problem={isTaken ? null : request.problem}>
            <Field
              name="id"
              label="Cluster name"
              constraintText="Lowercase letters, digits, dots and hyphens. It cannot be changed."
              error={tried === null ? null : (invalid ?? taken)}
            >
              <Input value={text} placeholder="prod" onChange={(e) => setText(e.detail.value)} />
            </Field>
            <Field name="timers" label="Failure detection">
              <RadioGroup
                value={timers}
                items={TIMER_CHOICES}
                onChange={(e) => setTimers(e.detail.value)}
              />
            </Field>
            <CommandLine
              line={`mirrorfarm cluster create ${shellWord(name || "NAME")} --timers ${timers}`}
            />
          </RequestForm>
        </Container>
      </Form>
    </form>
  );
}
