/** Drills, drains and disk growths: the jobs of one cluster. */

import { failure } from "#model/contract/errors.ts";
import { jobApi } from "#model/contract/routes/job.ts";
import { drillReport } from "#model/jobs/drill-report.ts";
import { MIB } from "#model/machine/disk-size.ts";
import { err, ok } from "#model/shared/result.ts";
import { jobs } from "../../operations/jobs/engine/job-store.ts";
import { advanceJob } from "../../operations/jobs/engine/run-jobs.ts";
import { startJob } from "../../operations/jobs/engine/start-job.ts";
import { clusterScope } from "../../operations/jobs/job-kinds.ts";
import { drainPlan } from "../../operations/jobs/kinds/drain/drain.ts";
import { drillPlan } from "../../operations/jobs/kinds/drill/drill.ts";
import { growthPlan } from "../../operations/jobs/kinds/grow/grow.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Route, route } from "../http/route.ts";
import { jobListRoutes } from "./job-list-routes.ts";
import { moveRoutes } from "./move-routes.ts";
import { protectRoutes } from "./protect-routes.ts";
import { updateRoutes } from "./update-routes.ts";

export const jobRoutes = (deps: ApiDeps): readonly Route[] => [
  drillRoute(deps),
  drainRoute(deps, "drain", "Switches the node's mirrors over and drains its farms."),
  drainRoute(deps, "undrain", "Undoes a drain: switches mirrors back and resumes farms."),
  growRoute(deps),
  ...moveRoutes(deps),
  ...protectRoutes(deps),
  ...updateRoutes(deps),
  ...jobListRoutes(deps),
  ...readingRoutes(deps),
];

const drillRoute = (deps: ApiDeps): Route =>
  route(jobApi.drill, {
    summary:
      "Starts a failover test: switches over and back, and checks the address and the copies.",
    change: {
      command: ({ params: { c, m }, body }) =>
        body.dryRun ? null : line(c, "drill", m, ...(body.verify === false ? ["--no-verify"] : [])),
      readState: async (_request, job) => job && { job: job.id },
    },
    handle: ({ params: { c, m }, body, caller, header, requestId }) =>
      startJob(
        deps,
        {
          kind: "drill",
          clusterId: c,
          subject: m,
          actor: actorOf(caller),
          key: header("idempotency-key") ?? requestId,
          dryRun: body.dryRun ?? false,
        },
        () => drillPlan(deps, c, m, body),
      ),
  });

const growRoute = (deps: ApiDeps): Route =>
  route(jobApi.grow, {
    summary: "Starts enlarging a machine's disk, if both nodes have the room.",
    change: {
      command: ({ params: { c, m }, body: { dryRun, sizeBytes, isAlone } }) =>
        dryRun
          ? null
          : line(c, "module", "grow", m, `${sizeBytes / MIB}M`, ...(isAlone ? ["--alone"] : [])),
      readState: async (_request, job) => job && { job: job.id },
    },
    handle: ({ params: { c, m }, body, caller, header, requestId }) =>
      startJob(
        deps,
        {
          kind: "grow",
          clusterId: c,
          subject: m,
          actor: actorOf(caller),
          key: header("idempotency-key") ?? requestId,
          dryRun: body.dryRun ?? false,
        },
        () => growthPlan(deps, c, m, body),
      ),
  });

const drainRoute = (deps: ApiDeps, kind: "drain" | "undrain", summary: string): Route =>
  route(jobApi[kind], {
    summary,
    change: {
      command: ({ params: { c, n }, body }) => (body.dryRun ? null : line(c, "node", kind, n)),
      readState: async (_request, job) => job && { job: job.id },
    },
    handle: ({ params: { c, n }, body, caller, header, requestId }) =>
      startJob(
        deps,
        {
          kind,
          clusterId: c,
          subject: n,
          actor: actorOf(caller),
          key: header("idempotency-key") ?? requestId,
          dryRun: body.dryRun ?? false,
        },
        () => drainPlan(deps, kind, c, n),
      ),
  });

const readingRoutes = (deps: ApiDeps): readonly Route[] => [
  route(jobApi.get, {
    summary:
      "Returns a drill, drain, move, protection, update, disk growth, backup or restore with its steps.",
    async handle({ params: { c, id } }) {
      // Advance the job now, because on Lambda the next sweep may be a minute away.
      const job = await advanceJob(deps, clusterScope(c, id.split("_")[0] ?? ""), id);
      return job === null ? err(failure("notFound", `job ${id} not found in ${c}`)) : ok(job);
    },
  }),
  route(jobApi.drillReport, {
    summary: "Downloads a drill's report as Markdown.",
    responseHeaders: { "content-disposition": "attachment" },
    async handle({ params: { c, id } }) {
      const job = (await jobs(deps.cp).read(c, id))?.value;
      if (job?.kind !== "drill") return err(failure("notFound", `drill ${id} not found in ${c}`));
      return ok(new TextEncoder().encode(drillReport(job)));
    },
  }),
];
