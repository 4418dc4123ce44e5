/** For tests: the users' API and the console on a loopback port, over {@link TestAgents}. */

import { Attestation } from "../access/nodes/attestation/attestation.ts";
import { createCaKey, fileCaKey } from "../access/nodes/ca-key.ts";
import { createCaCertificate, openCa } from "../access/nodes/certificate-authority.ts";
import { Incumbents } from "../access/nodes/incumbents.ts";
import { AuditLog } from "../access/users/audit-log.ts";
import { Users } from "../access/users/users.ts";
import { openApi } from "../api/open-api-deps.ts";
import { buildOperatorApp } from "../api/operators/operator-app.ts";
import { routeTables } from "../api/routes.ts";
import { Connections } from "../hosts/server/connections.ts";
import { addressOf, type Listener, listenHttp } from "../hosts/server/listeners.ts";
import { memoryNonces } from "../state/nonces.ts";
import { memoryEventLog } from "../state/stores/testing/memory-store.ts";
import type { TestAgents } from "./test-agents.ts";

/** Grants admin access. */
export const SECRET = "s".repeat(43);

export async function serveAgents(
  agents: TestAgents,
  consoleFolder: string,
  agentUrl = "",
): Promise<Listener> {
  const { cp, arbiter, version, packages } = agents.deps;
  const key = fileCaKey(createCaKey());
  const ca = await openCa(await createCaCertificate(key, cp.clock.nowMs()), key, cp.clock.nowMs);
  const incumbents = new Incumbents(cp);
  const deps = openApi({
    cp,
    arbiter,
    ca,
    incumbents,
    attestation: new Attestation({ cp, ca, incumbents, nonces: memoryNonces(cp.clock.nowMs) }),
    users: new Users(cp, { machineSecret: SECRET }),
    audit: new AuditLog(memoryEventLog(100), cp.records, cp.clock, cp.logger),
    addressChecks: { request() {}, onReport() {}, async sweep() {} },
    driverOf: () => null,
    agentUrl: () => agentUrl,
    publicEndpoints: null,
    allowLoopback: false,
    version,
    packages,
  });
  const app = buildOperatorApp(deps, {
    routes: routeTables(deps).operators,
    hosts: () => new Set([`127.0.0.1:${listener.port}`]),
    consoleFolder,
    addressOf,
  });
  const listener: Listener = await listenHttp(
    app,
    { host: "127.0.0.1", port: 0 },
    new Connections(2_000),
  );
  return listener;
}
