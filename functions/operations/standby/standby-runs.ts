/** Starts a rehearsal or a sync on a mirror's other node, and reads its progress. */
import { hash } from "node:crypto";
import * as z from "zod/mini";
import type { NodeRequest } from "#model/contract/agent/node-queries.ts";
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import { type ApiFailure, failure } from "#model/contract/errors.ts";
import {
  NodeRun,
  type RehearsalRequest,
  type StartedRun,
  type SyncRequest,
} from "#model/contract/protect/standby.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { scopeOf } from "#model/units/standby/manifest-scope.ts";
import { storedConfig } from "../configuration/configure.ts";
import { moduleActionRefusal } from "../configuration/support-refusal.ts";
import { askNode, unansweredFailure } from "../diagnostics/ask-nodes.ts";
import type { InspectionTarget } from "../inspection/installed-modules.ts";

type Target = InspectionTarget & { readonly module: ModuleEntry; readonly view: ModuleView | null };
type Outcome<T> = Promise<Result<T, ApiFailure>>;

async function ask<T>(
  { cp, cluster, signal, resumeKey }: InspectionTarget,
  nodeId: string,
  request: NodeRequest,
  answer: z.ZodMiniType<T>,
): Outcome<T> {
  const query = {
    clusterId: cluster.settings.id,
    question: () => request,
    answer,
    signal,
    resumeKey,
  };
  const response = await askNode(cp, query, nodeId);
  if (response.ok) return ok(response.value.value);
  const { reason, text } = response.error;
  return err(
    reason === "unsupported" ? failure("otherRelease", text) : unansweredFailure(response.error),
  );
}

/** A repeated request must not start a second run. */
const runIdOf = ({ cp, module, resumeKey }: Target, request: object): string =>
  resumeKey === undefined
    ? cp.random.id("run")
    : `run_${hash("sha256", JSON.stringify([resumeKey, module.id, request])).slice(0, 20)}`;

async function start(target: Target, nodeId: string, order: NodeRequest): Outcome<StartedRun> {
  const started = await ask(target, nodeId, order, NodeRun);
  return started.ok ? ok({ ...started.value, nodeId }) : started;
}

async function pairOf(
  { cp, cluster, module, view }: Target,
  action: "rehearse" | "sync",
): Outcome<{ primary: string; standby: string }> {
  const refusal = await moduleActionRefusal(cp, cluster.settings.id, action, view);
  if (refusal !== null) return err(refusal);
  const primary = view?.nodes.find(
    ({ silent, report }) => !silent && (report?.state === "PRIM" || report?.state === "ALONE"),
  )?.nodeId;
  const standby = module.nodes.find((node) => node !== primary);
  if (primary !== undefined && standby !== undefined) return ok({ primary, standby });
  return err(failure("refused", `no node serves ${module.id}`, "see mirrorfarm status"));
}

export async function startRehearsal(
  target: Target,
  { at }: RehearsalRequest,
): Outcome<StartedRun> {
  const pair = await pairOf(target, "rehearse");
  if (!pair.ok) return pair;
  const runId = runIdOf(target, { at });
  return await start(target, pair.value.standby, {
    kind: "rehearse",
    runId,
    moduleId: target.module.id,
    at,
  });
}

export async function startSync(
  target: Target,
  { node, dryRun, ...selection }: SyncRequest,
): Outcome<StartedRun> {
  const { cp, validateModule, cluster, module } = target;
  const pair = await pairOf(target, "sync");
  if (!pair.ok) return pair;
  const { primary, standby } = pair.value;
  const [moduleId, peerId] = [module.id, node ?? standby];
  if (peerId === primary)
    return err(failure("refused", `${primary} serves ${moduleId}, and is the source of a sync`));
  if (!cluster.settings.nodes.some(({ id }) => id === peerId))
    return err(
      failure("notFound", `${cluster.settings.id} has no node ${peerId}`, "see mirrorfarm node ls"),
    );
  const config = await storedConfig(cp, validateModule, module.sha256);
  const scope = config?.ok ? scopeOf(config.value) : null;
  if (scope === null || scope.units.length === 0)
    return err(
      failure(
        "refused",
        `${moduleId} names no systemd unit`,
        'list its units in <errd>, with service="yes"',
      ),
    );
  const offered = await ask(
    target,
    primary,
    { kind: "offerManifest", moduleId, peerId, scope },
    z.literal(true),
  );
  if (!offered.ok) return offered;
  const action = dryRun ? "compare" : "apply";
  return await start(target, peerId, {
    kind: "syncManifest",
    ...selection,
    runId: runIdOf(target, { action, ...selection }),
    moduleId,
    peerId: primary,
    action,
  });
}

export const readRun = (
  target: InspectionTarget,
  nodeId: string,
  runId: string,
): Outcome<NodeRun> => ask(target, nodeId, { kind: "run", runId }, NodeRun);
