/** Renews and replaces the node's certificate while the agent runs. */

import { err } from "#model/shared/result.ts";
import { describeFailure } from "../../cluster/control-plane/client.ts";
import { keepCertificateFresh } from "../../cluster/enrolment/renewal.ts";
import { loadIdentity } from "../../cluster/identity/identity-store.ts";
import type { ProblemList } from "../../platform/reports/problem-list.ts";
import { log, type Runtime, serverClock } from "./runtime.ts";

/** Runs even without a mirror peer: the control plane and farm nodes check the certificate too. */
export function renewCertificate(runtime: Runtime, problems: ProblemList): void {
  const { settings, identity, client, stopping, onRenewed } = runtime;
  void keepCertificateFresh(identity, {
    nowMs: serverClock(client),
    stateDirectory: settings.stateDirectory,
    problems,
    log,
    async renew(csr) {
      const response = await client.renewCertificate(csr);
      return response.ok ? response : err(describeFailure(response.error));
    },
    onRenewed: (renewed) => {
      runtime.identity = renewed;
      for (const listener of onRenewed) listener(renewed);
      client.setCa(renewed.caPem);
      log("I agent certificate renewed");
    },
    signal: AbortSignal.any([stopping.signal, runtime.renewals.signal]),
  });
}

/** After `join --recover`. Peer sessions and leases continue, which they would not across a reload. */
export async function reloadIdentity(runtime: Runtime, problems: ProblemList): Promise<void> {
  const stored = await loadIdentity(runtime.settings.stateDirectory);
  if (!stored.ok || stored.value.keyPem !== runtime.identity.keyPem) {
    throw new Error("the stored identity is unreadable or has another key");
  }
  runtime.renewals.abort();
  runtime.renewals = new AbortController();
  runtime.identity = stored.value;
  for (const listener of runtime.onRenewed) listener(stored.value);
  runtime.client.moveTo(stored.value);
  log(`S agent now using the control plane at ${stored.value.controlPlaneUrl}`);
  renewCertificate(runtime, problems);
}
