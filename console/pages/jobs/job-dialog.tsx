import Spinner from "@cloudscape-design/components/spinner";
import { type ReactNode, useEffect, useState } from "react";
import type * as z from "zod/mini";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import type { jobApi } from "#model/contract/routes/job.ts";
import { buildRequest } from "#model/contract/routes/request.ts";
import type { JsonRoute, ParamsOf } from "#model/contract/routes/route.ts";
import type { Result } from "#model/shared/result.ts";
import type { ApiProblem } from "../../api/client.ts";
import { CommandLine } from "../../shell/command-line.tsx";
import { Dialog } from "../../shell/dialog.tsx";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { JobSteps } from "./job-steps.tsx";

/** Spares the control plane a dry run for each keystroke. */
const PLAN_DELAY_MS = 250;

interface Planned {
  readonly bodyText: string;
  readonly response: Result<ReceivedJob, ApiProblem>;
}

/** A route that starts a job, or only plans it if the body has `dryRun`. */
interface StartRoute extends JsonRoute {
  readonly body: z.ZodMiniType<object, object>;
  readonly clientResponse: typeof jobApi.get.clientResponse;
}

interface JobDialogProps<R extends StartRoute> {
  readonly title: string;
  readonly button: string;
  readonly route: R;
  readonly params: ParamsOf<R>;
  /** Null while the form is incomplete. */
  readonly body: z.input<R["body"]> | null;
  readonly commandLine: string;
  /** What clients will notice. */
  readonly children: ReactNode;
  readonly onStarted: (job: ReceivedJob) => void;
  readonly onClose: () => void;
}

/** Shows the steps that a dry run has planned, or why the job is refused, and starts it. */
export function JobDialog<R extends StartRoute>(props: JobDialogProps<R>) {
  const route: StartRoute = props.route;
  const { title, button, params, body, commandLine, children, onStarted, onClose } = props;
  const { api } = useSession();
  const request = useRequest(api);
  const [planned, setPlanned] = useState<Planned | null>(null);
  const { method, path } = buildRequest(route, params);
  const bodyText = JSON.stringify(body);
  const plan = planned?.bodyText === bodyText ? planned.response : null;
  useEffect(() => {
    if (bodyText === "null") return;
    let isCancelled = false;
    const dryRun = { ...JSON.parse(bodyText), dryRun: true };
    const timer = setTimeout(async () => {
      const response = await api.send(route, { method, path, body: dryRun });
      if (!isCancelled) setPlanned({ bodyText, response });
    }, PLAN_DELAY_MS);
    return () => {
      isCancelled = true;
      clearTimeout(timer);
    };
  }, [api, route, method, path, bodyText]);
  const start = async () => {
    const job = body && (await request.send(route, { ...params, body }));
    if (job === null) return;
    onStarted(job);
    onClose();
  };
  const refusal = plan?.ok === false ? plan.error : null;
  return (
    <Dialog
      title={title}
      button={button}
      request={{ ...request, problem: refusal ?? request.problem }}
      isIncomplete={plan?.ok !== true}
      onSend={() => void start()}
      onClose={onClose}
    >
      {children}
      {plan === null && body !== null && <Spinner />}
      {plan?.ok && <JobSteps job={plan.value} />}
      <CommandLine line={commandLine} />
    </Dialog>
  );
}
