/** Turns a server, a node's system or some of its services into a mirror: select, review the plan, follow the job. */
import Alert from "@cloudscape-design/components/alert";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Spinner from "@cloudscape-design/components/spinner";
import { type ReactNode, useState } from "react";
import { useSearchParams } from "react-router";
import type { SourceInvitation } from "#model/contract/protect/machine.ts";
import type { ProtectionPlan } from "#model/contract/protect/protect.ts";
import { inspectionApi } from "#model/contract/routes/inspection.ts";
import { protectApi } from "#model/contract/routes/job.ts";
import { useCluster } from "../../shell/cluster-context.tsx";
import { gatedPage } from "../../shell/permissions.tsx";
import { useSession } from "../../shell/session.tsx";
import { supportedPage } from "../../shell/support.tsx";
import { usePage } from "../../shell/use-page.ts";
import { useRequest } from "../../shell/use-request.ts";
import {
  commandLineOf,
  EMPTY_FORM,
  type ProtectForm,
  planRequestOf,
} from "../../view/protect-form.ts";
import { useJobs } from "../jobs/use-jobs.ts";
import { CloudVmCommand } from "./cloud-commands.tsx";
import { ConnectServer } from "./connect-server.tsx";
import { PlanReview } from "./plan-review.tsx";
import { ProtectProgress } from "./protect-progress.tsx";
import { ServicesForm } from "./services-form.tsx";

const TITLE = "Protect a server";

export const ProtectPage = gatedPage(
  TITLE,
  protectApi.start,
  supportedPage(TITLE, "protect", Protect),
);

function Protect(): ReactNode {
  const { clusterId, state } = useCluster();
  usePage(`${TITLE} · ${clusterId}`);
  const nodes = (state?.nodes ?? []).filter(({ enrolled }) => enrolled).map(({ id }) => id);
  const header = (
    <Header
      variant="h1"
      description="Mirrorfarm inspects the running services and shows a plan. Nothing changes until you confirm it."
    >
      {TITLE}
    </Header>
  );
  const content =
    nodes.length > 0 ? (
      <Flow nodes={nodes} />
    ) : (
      <SpaceBetween size="l">
        <Alert>Add a node first.</Alert>
        <CloudVmCommand />
      </SpaceBetween>
    );
  return <ContentLayout header={header}>{state === null ? <Spinner /> : content}</ContentLayout>;
}

function Flow({ nodes }: { readonly nodes: readonly string[] }): ReactNode {
  const { clusterId: c } = useCluster();
  const request = useRequest(useSession().api);
  const [form, setForm] = useState(EMPTY_FORM);
  const [invitation, setInvitation] = useState<SourceInvitation | null>(null);
  const [plan, setPlan] = useState<ProtectionPlan | null>(null);
  const [search, setSearch] = useSearchParams();
  const jobs = useJobs("protect");
  const running = jobs.value?.find((job) => job.state === "running");
  const jobId = search.get("job");
  if (jobId !== null) return <ProtectProgress jobId={jobId} onBack={() => setSearch({})} />;
  const inspect = (given = form): void =>
    void request.send(inspectionApi.plan, { c, body: planRequestOf(given) }).then(setPlan);
  const source = { address: form.from.trim(), node: form.node ?? undefined };
  if (plan === null && invitation !== null) {
    return (
      <ConnectServer
        address={source.address}
        invitation={invitation}
        request={request}
        onBack={() => setInvitation(null)}
        onInspect={() => inspect()}
      />
    );
  }
  if (plan === null) {
    const invite = (): void =>
      void request.send(inspectionApi.invite, { c, body: source }).then(setInvitation);
    return (
      <ServicesForm
        nodes={nodes}
        form={form}
        request={{ ...request, problem: request.problem ?? jobs.problem }}
        runningJob={running}
        onChange={setForm}
        onSubmit={form.scope === "server" ? invite : () => inspect()}
      />
    );
  }
  const start = async (): Promise<void> => {
    const job = await request.send(protectApi.start, { c, body: { plan } });
    if (job === null) return;
    setSearch({ job: job.id });
    setPlan(null);
    setInvitation(null);
  };
  const accept = (loss: ProtectForm["accept"][number]): void => {
    const next = { ...form, accept: [...new Set([...form.accept, loss])] };
    setForm(next);
    inspect(next);
  };
  return (
    <PlanReview
      plan={plan}
      request={request}
      commandLine={commandLineOf(c, form)}
      onAccept={accept}
      onBack={() => {
        setPlan(null);
        setInvitation(null);
        setForm({ ...form, accept: [] });
      }}
      onConfirm={() => void start()}
    />
  );
}
