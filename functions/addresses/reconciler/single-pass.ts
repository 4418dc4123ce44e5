/** Reconciliation for a cloud function, which must not occupy a concurrency slot while it waits. */
import { CALL_MS_MAX } from "./address-driver.ts";
import { isViewCurrent, remainingDelayMs } from "./address-views.ts";
import { openCall } from "./call.ts";
import { type ModuleRef, readTarget } from "./reconcile-target.ts";
import { type FollowUp, Reconciler, type ReconcilerDeps } from "./reconciler.ts";

/** A pass blocks the cluster's next queue message, so it polls for a newer epoch itself. */
const EPOCH_POLL_MS = 500;
const PASS_MS_MAX = 2 * CALL_MS_MAX + 2_000;

/** Observes and moves one module's address. `failures` counts the failed passes before this one. */
export async function reconcileOnce(
  deps: ReconcilerDeps,
  ref: ModuleRef,
  failures: number,
): Promise<FollowUp> {
  const { timers } = deps.cp;
  const reconciler = new Reconciler(deps);
  const timedOut = Promise.withResolvers<FollowUp>();
  const limit = timers.after(PASS_MS_MAX, () => timedOut.resolve({ retryMs: 0, hasMoved: true }));
  const pollEpoch = (): void => {
    // The pass itself reports a failing store.
    reconciler.checkEpoch(ref).catch(() => undefined);
    poll = timers.after(EPOCH_POLL_MS, pollEpoch);
  };
  let poll = timers.after(EPOCH_POLL_MS, pollEpoch);
  try {
    return await Promise.race([reconciler.pass(ref, failures), timedOut.promise]);
  } finally {
    limit.cancel();
    poll.cancel();
    reconciler.close();
  }
}

/** Whether a pass would change anything. Read-only, so it may run concurrently with one. */
export async function needsPass(deps: ReconcilerDeps, ref: ModuleRef): Promise<boolean> {
  const target = await readTarget(deps, ref);
  if (target === null) return false;
  const view = (await deps.cp.addresses.read(ref.clusterId, ref.moduleId))?.value;
  if (remainingDelayMs(view, target, deps.cp.clock.nowMs()) > 0) return false;
  const observed = await target.observe(openCall(deps.cp.timers, AbortSignal.timeout(CALL_MS_MAX)));
  if (observed.kind === "differs" && observed.problem === undefined) return true;
  return !isViewCurrent(view, target, observed);
}
