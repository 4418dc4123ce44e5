/** Drills, drains and moves in one cluster, and rollouts, patches and upgrades across clusters. */

import { GrowthRequest } from "../jobs/growth.ts";
import {
  DrainRequest,
  DrillRequest,
  Job,
  PatchRequest,
  RolloutRequest,
  UpgradeRequest,
} from "../jobs/jobs.ts";
import { MoveRequest } from "../jobs/moves.ts";
import { ReceivedJob } from "../jobs/received-jobs.ts";
import { UpdateProgress, UpdateRequest } from "../jobs/updates.ts";
import { ProtectRequest } from "../protect/protect-job.ts";
import { declareRoute } from "./route.ts";

const RETURNS_JOB = { response: Job, clientResponse: ReceivedJob };
export const STARTS_JOB = { ...RETURNS_JOB, status: 202, idempotencyKey: "optional" } as const;

export const jobApi = {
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
};

export const protectApi = {
  start: declareRoute("POST", "/v1/clusters/:c/protections", {
    role: "admin",
    body: ProtectRequest,
    ...STARTS_JOB,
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
  progress: declareRoute("POST", "/v1/clusters/:c/updates/:id/progress", {
    role: "admin",
    body: UpdateProgress,
    ...RETURNS_JOB,
  }),
};

export const rolloutApi = {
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
  start: declareRoute("POST", "/v1/patches", {
    role: "admin",
    scope: "anywhere",
    body: PatchRequest,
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
