/** Rollouts, patches and upgrades. A caller needs the role in every cluster of the job. */

import { hash } from "node:crypto";
import type { Role } from "#model/contract/agent/commands.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import type { FleetRequest, Job, PatchRequest } from "#model/contract/jobs/jobs.ts";
import { FLEET_APIS, patchApi, rolloutApi, upgradeApi } from "#model/contract/routes/job.ts";
import type { FleetKind } from "#model/jobs/job-text.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import type { JobPlan } from "../../operations/jobs/engine/job-kind.ts";
import { jobs } from "../../operations/jobs/engine/job-store.ts";
import { advanceJob } from "../../operations/jobs/engine/run-jobs.ts";
import { startJob } from "../../operations/jobs/engine/start-job.ts";
import { PATCHES, patchPlan } from "../../operations/jobs/kinds/patch/patch.ts";
import { ROLLOUTS, rolloutPlan } from "../../operations/jobs/kinds/rollout/rollout.ts";
import { UPGRADES, upgradePlan } from "../../operations/jobs/kinds/upgrade/upgrade.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Caller, mayCall, type Route, route } from "../http/route.ts";

const SCOPES = { rollout: ROLLOUTS, patch: PATCHES, upgrade: UPGRADES } as const;
const AFTER_CANCEL = {
  rollout: "finish or roll back",
  patch: "finish their current node",
  upgrade: "finish their current node",
} as const;

interface StartRequest {
  readonly body: FleetRequest & { readonly module?: string | undefined };
  readonly caller: Caller;
  readonly requestId: string;
  header(name: string): string | undefined;
}

const clustersOf = ({ tasks }: Job): readonly string[] => tasks.map(({ clusterId }) => clusterId);

function denial(caller: Caller, role: Role, clusterIds: readonly string[]): ApiFailure | null {
  const denied = clusterIds.find((id) => !mayCall(caller, role, id));
  if (denied === undefined) return null;
  return failure("forbidden", `permission denied: requires the role ${role} in ${denied}`);
}

async function findJob(
  { cp }: ApiDeps,
  kind: FleetKind,
  caller: Caller,
  id: string,
): Promise<Result<Job, ApiFailure>> {
  const job = (await jobs(cp).read(SCOPES[kind], id))?.value;
  if (job !== undefined && denial(caller, "viewer", clustersOf(job)) === null) return ok(job);
  return err(failure("notFound", `${kind} ${id} not found`, "list them with mirrorfarm job"));
}

export const rolloutRoutes = (deps: ApiDeps): readonly Route[] => [
  startRoute(deps),
  showRoute(deps, "rollout"),
  cancelRoute(deps, "rollout"),
  patchRoute(deps),
  showRoute(deps, "patch"),
  cancelRoute(deps, "patch"),
  upgradeRoute(deps),
  showRoute(deps, "upgrade"),
  cancelRoute(deps, "upgrade"),
];

const showRoute = (deps: ApiDeps, kind: FleetKind): Route =>
  route(FLEET_APIS[kind].get, {
    summary: `Returns one ${kind} with its progress in each cluster.`,
    async handle({ params: { id }, caller }) {
      const found = await findJob(deps, kind, caller, id);
      return found.ok ? ok((await advanceJob(deps, SCOPES[kind], id)) ?? found.value) : found;
    },
  });

async function start(
  deps: ApiDeps,
  kind: FleetKind,
  { body, caller, header, requestId }: StartRequest,
  plan: () => Promise<JobPlan>,
): Promise<Result<Job, ApiFailure>> {
  const denied = denial(caller, "admin", body.clusters);
  if (denied !== null) return err(denied);
  const { size } = new Set(body.clusters);
  const request = {
    kind,
    subject: body.module ?? (size === 1 ? (body.clusters[0] ?? "") : `${size} clusters`),
    actor: actorOf(caller),
    key: JSON.stringify([header("idempotency-key") ?? requestId, body]),
    dryRun: body.dryRun ?? false,
    ignoresWindows: body.ignoreWindows,
  };
  return await startJob(deps, request, plan);
}

/** Null for a dry run, which is not audited. */
const startLine = (
  { dryRun, clusters, ignoreWindows }: FleetRequest,
  command: readonly string[],
  options: readonly string[],
): string | null =>
  dryRun
    ? null
    : line(
        null,
        ...command,
        "--clusters",
        clusters.join(","),
        ...options,
        ...(ignoreWindows ? ["--now"] : []),
      );

/** The script may hold secrets, so the audit log has its checksum. */
const patchOptions = ({
  reboot,
  only,
  module,
  packages = [],
  script,
  rehearse,
}: PatchRequest): string[] => [
  ...["--reboot", reboot ?? "auto"],
  ...(only === undefined ? [] : ["--only", only]),
  ...(module === undefined ? [] : ["--machine", module]),
  ...packages.flatMap((name) => ["--package", shellWord(name)]),
  ...(script === undefined ? [] : ["--script", `sha256:${hash("sha256", script)}`]),
  ...(rehearse === false ? ["--no-rehearsal"] : []),
];

const patchRoute = (deps: ApiDeps): Route =>
  route(patchApi.start, {
    summary:
      "Starts upgrading the packages of clusters and their machines, or delivering software to a machine, the canary first.",
    change: {
      command: ({ body }) => startLine(body, ["patch"], patchOptions(body)),
      readState: async (_request, job) => job && { job: job.id },
    },
    handle: (request) => start(deps, "patch", request, () => patchPlan(deps, request.body)),
  });

const upgradeRoute = (deps: ApiDeps): Route =>
  route(upgradeApi.start, {
    summary: "Starts bringing clusters to the control plane's release, the canary first.",
    change: {
      command: ({ body }) =>
        startLine(body, ["upgrade"], body.rehearse === false ? ["--no-rehearsal"] : []),
      readState: async (_request, job) => job && { job: job.id },
    },
    handle: (request) => start(deps, "upgrade", request, () => upgradePlan(deps, request.body)),
  });

const startRoute = (deps: ApiDeps): Route =>
  route(rolloutApi.start, {
    summary: "Starts a rollout of a module version through clusters, the canary first.",
    change: {
      command: ({ body }) =>
        startLine(
          body,
          [
            "rollout",
            "start",
            ...(body.pieces ? [`${body.module}.safe`] : ["--name", body.module]),
            ...(body.pending ? ["--pending"] : []),
          ],
          // Any value may be a secret.
          Object.keys(body.values ?? {}).flatMap((name) => [
            "--set",
            shellWord(`${name}=(hidden)`),
          ]),
        ),
      readState: async (_request, job) => job && { job: job.id },
    },
    handle: (request) =>
      start(deps, "rollout", request, () =>
        rolloutPlan(deps, request.body, actorOf(request.caller)),
      ),
  });

const cancelRoute = (deps: ApiDeps, kind: FleetKind): Route =>
  route(FLEET_APIS[kind].cancel, {
    summary: `Starts no further cluster. Clusters in progress ${AFTER_CANCEL[kind]}.`,
    change: {
      command: ({ params: { id } }) =>
        line(null, kind, kind === "rollout" ? "cancel" : "--cancel", id),
      clusters: clustersOf,
    },
    async handle({ params: { id }, caller }) {
      const found = await findJob(deps, kind, caller, id);
      if (!found.ok) return found;
      const denied = denial(caller, "admin", clustersOf(found.value));
      if (denied !== null) return err(denied);
      const stopReason = `cancelled by ${actorOf(caller).replace(/^person:/, "")}`;
      const changed = await jobs(deps.cp).change(SCOPES[kind], id, (job) =>
        job?.state === "running"
          ? ok({ ...job, stopReason: job.stopReason ?? stopReason })
          : err(failure("conflict", `${kind} ${id} has already ended`)),
      );
      return changed.ok ? ok((await advanceJob(deps, SCOPES[kind], id)) ?? changed.value) : changed;
    },
  });
