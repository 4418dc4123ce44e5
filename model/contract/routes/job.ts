/** Drills, drains and moves in one cluster, and rollouts, patches and upgrades across clusters. */

import * as z from "zod/mini";
import { GrowthRequest } from "../jobs/growth.ts";
import {
  DrainRequest,
  DrillRequest,
  Job,
  JobList,
  JobQuery,
  PatchList,
  PatchRequest,
  RolloutList,
  RolloutRequest,
  UpgradeList,
  UpgradeRequest,
} from "../jobs/jobs.ts";
import { MoveRequest } from "../jobs/moves.ts";
import { ReceivedJob, ReceivedJobSummary } from "../jobs/received-jobs.ts";
import { UpdateProgress, UpdateRequest } from "../jobs/updates.ts";
import { PageQuery, paged } from "../paging.ts";
import { ProtectRequest } from "../protect/protect-job.ts";
import { declareRoute } from "./route.ts";

const RETURNS_JOB = { response: Job, clientResponse: ReceivedJob };
export const STARTS_JOB = { ...RETURNS_JOB, status: 202, idempotencyKey: "optional" } as const;
export const LISTS_JOBS = {
  response: paged(JobList),
  clientResponse: paged(z.object({ jobs: z.array(ReceivedJob) })),
};

export const jobApi = {
  list: declareRoute("GET", "/v1/clusters/:c/jobs", {
    role: "viewer",
    query: z.extend(JobQuery, PageQuery.shape),
    ...LISTS_JOBS,
  }),
  get: declareRoute("GET", "/v1/clusters/:c/jobs/:id", { role: "viewer", ...RETURNS_JOB }),
  drill: declareRoute("POST", "/v1/clusters/:c/modules/:m/drills", {
    role: "operator",
    body: DrillRequest,
    ...STARTS_JOB,
  }),
  drillReport: declareRoute("GET", "/v1/clusters/:c/jobs/:id/report", {
    role: "viewer",
    response: "text/markdown; charset=utf-8",
  }),
  drain: declareRoute("POST", "/v1/clusters/:c/nodes/:n/drain", {
    role: "operator",
    body: DrainRequest,
    ...STARTS_JOB,
  }),
  undrain: declareRoute("POST", "/v1/clusters/:c/nodes/:n/undrain", {
    role: "operator",
    body: DrainRequest,
    ...STARTS_JOB,
  }),
  move: declareRoute("POST", "/v1/clusters/:c/modules/:m/moves", {
    role: "admin",
    body: MoveRequest,
    isResumable: true,
    ...STARTS_JOB,
  }),
  grow: declareRoute("POST", "/v1/clusters/:c/modules/:m/growths", {
    role: "admin",
    body: GrowthRequest,
    ...STARTS_JOB,
  }),
  listGrowths: declareRoute("GET", "/v1/clusters/:c/growths", {
    role: "viewer",
    query: z.extend(PageQuery, { module: JobQuery.shape.module }),
    ...LISTS_JOBS,
  }),
  listMoves: declareRoute("GET", "/v1/clusters/:c/moves", {
    role: "viewer",
    query: z.extend(PageQuery, { module: JobQuery.shape.module }),
    ...LISTS_JOBS,
  }),
};

export const protectApi = {
  start: declareRoute("POST", "/v1/clusters/:c/protections", {
    role: "admin",
    body: ProtectRequest,
    ...STARTS_JOB,
  }),
  list: declareRoute("GET", "/v1/clusters/:c/protections", {
    role: "viewer",
    query: z.extend(PageQuery, { module: JobQuery.shape.module }),
    ...LISTS_JOBS,
  }),
  cancel: declareRoute("POST", "/v1/clusters/:c/protections/:id/cancel", {
    role: "admin",
    ...RETURNS_JOB,
  }),
};

export const updateApi = {
  start: declareRoute("POST", "/v1/clusters/:c/updates", {
    role: "admin",
    body: UpdateRequest,
    ...STARTS_JOB,
  }),
  list: declareRoute("GET", "/v1/clusters/:c/updates", {
    role: "viewer",
    query: PageQuery,
    ...LISTS_JOBS,
  }),
  progress: declareRoute("POST", "/v1/clusters/:c/updates/:id/progress", {
    role: "admin",
    body: UpdateProgress,
    ...RETURNS_JOB,
  }),
};

export const rolloutApi = {
  list: declareRoute("GET", "/v1/rollouts", {
    role: "viewer",
    scope: "anywhere",
    query: PageQuery,
    response: paged(RolloutList),
    clientResponse: paged(z.object({ rollouts: z.array(ReceivedJobSummary) })),
  }),
  start: declareRoute("POST", "/v1/rollouts", {
    role: "admin",
    scope: "anywhere",
    body: RolloutRequest,
    ...STARTS_JOB,
  }),
  get: declareRoute("GET", "/v1/rollouts/:id", {
    role: "viewer",
    scope: "anywhere",
    ...RETURNS_JOB,
  }),
  cancel: declareRoute("POST", "/v1/rollouts/:id/cancel", {
    role: "admin",
    scope: "anywhere",
    ...RETURNS_JOB,
  }),
};

export const patchApi = {
  list: declareRoute("GET", "/v1/patches", {
    role: "viewer",
    scope: "anywhere",
    query: PageQuery,
    response: paged(PatchList),
    clientResponse: paged(z.object({ patches: z.array(ReceivedJobSummary) })),
  }),
  start: declareRoute("POST", "/v1/patches", {
    role: "admin",
    scope: "anywhere",
    body: PatchRequest,
    isStrict: true,
    ...STARTS_JOB,
  }),
  get: declareRoute("GET", "/v1/patches/:id", {
    role: "viewer",
    scope: "anywhere",
    ...RETURNS_JOB,
  }),
  cancel: declareRoute("POST", "/v1/patches/:id/cancel", {
    role: "admin",
    scope: "anywhere",
    ...RETURNS_JOB,
  }),
};

export const upgradeApi = {
  list: declareRoute("GET", "/v1/upgrades", {
    role: "viewer",
    scope: "anywhere",
    query: PageQuery,
    response: paged(UpgradeList),
    clientResponse: paged(z.object({ upgrades: z.array(ReceivedJobSummary) })),
  }),
  start: declareRoute("POST", "/v1/upgrades", {
    role: "admin",
    scope: "anywhere",
    body: UpgradeRequest,
    ...STARTS_JOB,
  }),
  get: declareRoute("GET", "/v1/upgrades/:id", {
    role: "viewer",
    scope: "anywhere",
    ...RETURNS_JOB,
  }),
  cancel: declareRoute("POST", "/v1/upgrades/:id/cancel", {
    role: "admin",
    scope: "anywhere",
    ...RETURNS_JOB,
  }),
};

/** By job kind, for the jobs that span clusters. */
export const FLEET_APIS = { rollout: rolloutApi, patch: patchApi, upgrade: upgradeApi };
