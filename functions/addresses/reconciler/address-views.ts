/** Publishes an address's status as a stored view and as events. */
import {
  type AddressView,
  AddressView as AddressViewSchema,
} from "#model/contract/status/address-view.ts";
import { areEqual } from "#model/shared/equal.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { clusterTopic } from "../../state/signals.ts";
import type { Observation } from "./address-driver.ts";
import type { ReconcileTarget } from "./reconcile-target.ts";

const STATES = { agrees: "confirmed", differs: "requested", unknown: "unknown" } as const;
/** The limit of {@link AddressViewSchema}. */
const TEXT_LENGTH_MAX = 1000;
/** New permissions take time to propagate, so the first denials do not count as a failure. */
export const DENIALS_BEFORE_FAILURE = 3;

/** Caps the retry delay that a service can request. */
const RETRY_AFTER_MS_MAX = 60_000;

export const requestedDelayMs = (problem: Observation["problem"] | null): number =>
  problem?.kind === "wait" ? 0 : Math.min(problem?.retryAfterMs ?? 0, RETRY_AFTER_MS_MAX);

/** The rest of the cloud's retry delay. A failover does not wait: it may concern other resources. */
export function remainingDelayMs(
  view: AddressView | undefined,
  { epoch, kind }: ReconcileTarget,
  nowMs: number,
): number {
  if (view?.epoch !== epoch || view.driver !== kind || nowMs < view.sinceMs) return 0;
  return Math.max(0, view.sinceMs + (view.retryAfterMs ?? 0) - nowMs);
}

interface ViewUpdate {
  readonly target: ReconcileTarget;
  readonly observed: Observation;
  /** Consecutive failed passes. */
  readonly failures: number;
  /** A step follows, which may report a more specific error. */
  readonly isBeforeStep: boolean;
}

/** Stores the view, and logs one event per epoch and outcome. */
export async function publishAddress(cp: ControlPlane, update: ViewUpdate): Promise<void> {
  const { target, observed, isBeforeStep } = update;
  const { clusterId, moduleId, epoch, nodeId } = target;
  const previous = await cp.addresses.read(clusterId, moduleId);
  const view = viewOf(update, cp.clock.nowMs());
  const isSame = previous !== null && areEqual({ ...previous.value, sinceMs: view.sinceMs }, view);
  if (isSame && view.retryAfterMs === undefined) return;
  // Keep the failed state during a retry, or it would flap with every attempt.
  const isRetrying = isBeforeStep || observed.problem?.kind === "wait";
  if (isRetrying && previous?.value.state === "failed" && previous.value.epoch === epoch) return;
  const stored = AddressViewSchema.parse(view);
  await cp.addresses.write(clusterId, moduleId, previous?.version ?? 0, stored);
  cp.signals.notify(clusterTopic(clusterId));
  const { state, text } = view;
  const wasConfirmed = previous?.value.state === "confirmed" && previous.value.epoch === epoch;
  // A change in a balancer's health is not drift: it comes with `problem`, and has nothing to
  // restore.
  if (
    wasConfirmed &&
    nodeId !== null &&
    observed.kind === "differs" &&
    observed.problem === undefined
  ) {
    await cp.events.emit(clusterId, {
      kind: "addressDrifted",
      severity: "E",
      moduleId,
      text: `restoring the virtual IP, which moved away from the primary ${nodeId}: ${text}`.slice(
        0,
        1000,
      ),
      data: { address: observed.address, toNode: nodeId, epoch },
      dedupeKey: `drifted/${moduleId}/${epoch}/${previous.value.sinceMs}`,
    });
  }
  if (state !== "confirmed" && state !== "failed") return;
  // A farm's targets follow its nodes, which log their own state changes.
  if (state === "confirmed" && nodeId === null) return;
  await cp.events.emit(clusterId, {
    kind: state === "confirmed" ? "addressConfirmed" : "addressFailed",
    severity: state === "confirmed" ? "I" : "E",
    moduleId,
    text,
    data: { address: observed.address, toNode: nodeId, epoch },
    // Once per epoch: a confirmation after a failed observation is not a second move.
    dedupeKey:
      state === "confirmed"
        ? `confirmed/${moduleId}/${epoch}`
        : `failed/${moduleId}/${epoch}/${text}`,
  });
}

/** Whether the stored view already shows this observation. */
export function isViewCurrent(
  previous: AddressView | undefined,
  target: ReconcileTarget,
  observed: Observation,
): boolean {
  const update = { target, observed, failures: DENIALS_BEFORE_FAILURE, isBeforeStep: false };
  return previous !== undefined && areEqual(previous, viewOf(update, previous.sinceMs));
}

function viewOf({ target, observed, failures }: ViewUpdate, nowMs: number): AddressView {
  const { problem, objects, wouldFailoverFail } = observed;
  const retryAfterMs = requestedDelayMs(problem);
  const needsOperator =
    problem?.kind === "config" || (problem?.kind === "auth" && failures >= DENIALS_BEFORE_FAILURE);
  return {
    driver: target.kind,
    address: observed.address,
    wantedNode: target.nodeId,
    epoch: target.epoch,
    state: needsOperator ? "failed" : STATES[observed.isUnconfirmed ? "unknown" : observed.kind],
    text: observed.text.slice(0, TEXT_LENGTH_MAX),
    ...(objects === undefined ? {} : { objects: [...objects] }),
    ...(wouldFailoverFail ? { wouldFailoverFail } : {}),
    ...(retryAfterMs > 0 ? { retryAfterMs } : {}),
    sinceMs: nowMs,
  };
}
