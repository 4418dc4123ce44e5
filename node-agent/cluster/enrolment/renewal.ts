import { setTimeout as sleep } from "node:timers/promises";
import type { EnrolAnswer } from "#model/contract/access/enrolment.ts";
import { newProblem, type Problem } from "#model/problems/problem.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { UnixMs } from "#model/shared/ids.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { Backoff } from "../../platform/backoff.ts";
import type { ProblemList } from "../../platform/reports/problem-list.ts";
import { hasFormerCertificate } from "../identity/authorities.ts";
import { createCertificateRequest } from "../identity/certificate-request.ts";
import { type NodeIdentity, storeIdentity } from "../identity/identity-store.ts";

const RETRY_MS_FIRST = 1_000;
const RETRY_MS_MAX = 60_000;
/** Timers miss a suspend or a clock step, so the wall clock is polled at this interval. */
const CHECK_MS = 10_000;
const EXPIRED = "certificateExpired";
const RECOVERING = "recoveryIncomplete";
/** A former CA's certificate is replaced this long before it expires, even if peers lag behind. */
const FORMER_CA_MARGIN_MS = 3_600_000;
const FUTURE_MS_MAX = 86_400_000;
const RENEWAL_FAILED = "certificateRenewalFailed";

/** A certificate is renewed at half of its lifetime, which leaves time for a week-long outage. */
export const renewalDueMs = ({ notBeforeMs, notAfterMs }: NodeIdentity): UnixMs =>
  notBeforeMs + (notAfterMs - notBeforeMs) / 2;

/** A certificate from the future was issued while the control plane's clock was ahead. */
const isRenewalDue = (identity: NodeIdentity, nowMs: UnixMs): boolean =>
  nowMs >= renewalDueMs(identity) || nowMs < identity.notBeforeMs - FUTURE_MS_MAX;

export type RenewalPorts = {
  readonly nowMs: () => UnixMs;
  readonly stateDirectory: string;
  readonly renew: (csr: string) => Promise<Result<EnrolAnswer, unknown>>;
  /** Use this identity for connections from now on. */
  readonly onRenewed: (identity: NodeIdentity) => void;
  readonly problems?: Pick<ProblemList, "set" | "clear">;
  readonly log?: (text: string) => void;
  readonly signal: AbortSignal;
};

/**
 * One renewal with the same key. After a recovery it returns `identity` itself while a peer may trust
 * only the former CA. The peers then need time to switch too, so that CA lasts one more renewal.
 */
async function renewOnce(
  identity: NodeIdentity,
  ports: RenewalPorts,
): Promise<Result<NodeIdentity, unknown>> {
  const csr = await createCertificateRequest(identity.keyPem, identity.nodeId);
  const response = await ports.renew(csr);
  if (!response.ok) return response;
  const { certificate, caCertificate, notBeforeMs, notAfterMs } = response.value;
  // The node may have moved to another control plane meanwhile.
  if (ports.signal.aborted) return ok(identity);
  const isSwitchingCa = hasFormerCertificate(identity);
  const { awaitedNodes = [] } = response.value;
  const canWait = ports.nowMs() < identity.notAfterMs - FORMER_CA_MARGIN_MS;
  if (isSwitchingCa && canWait && awaitedNodes.length > 0) {
    const text = `recovery is incomplete: waiting for ${awaitedNodes.slice(0, 8).join(", ")} to join this control plane`;
    ports.problems?.set(newProblem(RECOVERING, text));
    return ok(identity);
  }
  ports.problems?.clear(RECOVERING);
  const renewed: NodeIdentity = {
    ...identity,
    certificatePem: certificate,
    caPem: isSwitchingCa ? identity.caPem : caCertificate,
    notBeforeMs,
    notAfterMs,
  };
  // The key is unchanged, so the certificate is usable even if the disk is full.
  await storeIdentity(ports.stateDirectory, renewed).catch((cause: unknown) => {
    ports.log?.(`E agent cannot store the renewed certificate: ${describeError(cause)}`);
  });
  return ok(renewed);
}

function renewalProblem({ notAfterMs }: NodeIdentity, nowMs: UnixMs, cause: string): Problem {
  const isExpired = nowMs >= notAfterMs;
  const expiry = `${isExpired ? "expired" : "expires"} ${new Date(notAfterMs).toISOString()}`;
  const text = `TLS certificate ${expiry} and cannot be renewed: ${cause}`;
  return newProblem(isExpired ? EXPIRED : RENEWAL_FAILED, text);
}

/** Renews this node's certificate until `signal` aborts. Never rejects. */
export async function keepCertificateFresh(
  identity: NodeIdentity,
  ports: RenewalPorts,
): Promise<void> {
  let current = identity;
  const { nowMs, problems, signal } = ports;
  const backoff = new Backoff(RETRY_MS_FIRST, RETRY_MS_MAX);
  const pause = (ms: number) => sleep(ms, undefined, { signal, ref: false }).catch(() => {});
  while (!signal.aborted) {
    if (!isRenewalDue(current, nowMs()) && !hasFormerCertificate(current)) {
      backoff.reset();
      problems?.clear(EXPIRED);
      problems?.clear(RENEWAL_FAILED);
      await pause(CHECK_MS);
      continue;
    }
    const renewed = await renewOnce(current, ports).catch(err);
    if (renewed.ok && renewed.value === current) {
      problems?.clear(RENEWAL_FAILED);
      await pause(CHECK_MS);
      continue;
    }
    if (renewed.ok) {
      current = renewed.value;
      ports.onRenewed(current);
      if (!isRenewalDue(current, nowMs())) continue;
    }
    const cause = renewed.ok
      ? `this node's clock is days ${nowMs() < current.notBeforeMs ? "behind" : "ahead of"} the control plane's`
      : describeError(renewed.error);
    const problem = renewalProblem(current, nowMs(), cause);
    const isExpired = problem.code === EXPIRED;
    problems?.clear(isExpired ? RENEWAL_FAILED : EXPIRED);
    problems?.set(problem);
    const delayMs = backoff.next();
    if (backoff.shouldLog) ports.log?.(`E agent ${problem.text}`);
    // A new peer cannot connect until an expired certificate is replaced.
    await pause(isExpired && !renewed.ok ? Math.min(delayMs, CHECK_MS) : delayMs);
  }
}
