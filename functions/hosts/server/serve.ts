/** Wires up the single-process control plane: SQLite stores, two listeners and the sweep. */

import { join } from "node:path";
import { Hono } from "hono";
import type { AddressDriverKind, AddressSettings } from "#model/contract/cluster/configuration.ts";
import { decideVote } from "#model/quorum/decide-vote.ts";
import { Attestation, type Issuers } from "../../access/nodes/attestation/attestation.ts";
import { fileCaKey } from "../../access/nodes/ca-key.ts";
import { openCa } from "../../access/nodes/certificate-authority.ts";
import { Incumbents } from "../../access/nodes/incumbents.ts";
import { findNodeKey } from "../../access/nodes/node-keys.ts";
import { isSignedBy } from "../../access/nodes/node-signature.ts";
import { SignatureVerifier } from "../../access/nodes/request-signature.ts";
import { AUDIT_KEPT_MAX, AuditLog } from "../../access/users/audit-log.ts";
import type { PasswordCost } from "../../access/users/passwords.ts";
import { Users } from "../../access/users/users.ts";
import type { LocalProxyOptions } from "../../addresses/drivers/local-proxy/local-proxy-driver.ts";
import { openDrivers } from "../../addresses/drivers/open-drivers.ts";
import { Reconciler } from "../../addresses/reconciler/reconciler.ts";
import { buildAgentApp } from "../../api/agents/agent-app.ts";
import type { ApiDeps } from "../../api/http/api-deps.ts";
import { healthRoutes } from "../../api/http/health.ts";
import { openApi } from "../../api/open-api-deps.ts";
import { buildOperatorApp } from "../../api/operators/operator-app.ts";
import { routeTables } from "../../api/routes.ts";
import { AlertWatch } from "../../operations/alerts/watch-alerts.ts";
import { putCluster } from "../../operations/configuration/configure.ts";
import { clusterNames, sweepCluster } from "../../operations/sweep/sweep.ts";
import { type ControlPlane, openControlPlane } from "../../state/control-plane.ts";
import { EVENTS_KEPT_MAX } from "../../state/event-log.ts";
import { memoryNonces, type Nonces } from "../../state/nonces.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { Database } from "../../state/stores/sqlite/database.ts";
import {
  sqliteBlobStore,
  sqliteEventLog,
  sqliteRecordStore,
} from "../../state/stores/sqlite/sqlite-store.ts";
import { stderrLogger, systemClock, systemRandom, systemTimers } from "../../state/system-ports.ts";
import { openArbiter } from "../../witness/arbiter/step.ts";
import { capacityOf, type HostLimits, readHostLimits } from "./capacity.ts";
import { fileCertificate, issuedCertificate } from "./certificates.ts";
import { advertisedHost, type Endpoints, isWildcard } from "./endpoints.ts";
import { startFleetWork } from "./fleet-work.ts";
import { addressOf, hostPortText, listenHttp, listenHttps } from "./listeners.ts";
import { hashPackages, packageRoutes } from "./packages.ts";
import { ServerLoad } from "./server-load.ts";
import { sharedHostRoutes } from "./shared-host.ts";
import { openStateFolder } from "./state-folder.ts";

const ADDRESS_CHECK_MS = 60_000;
const PREFLIGHT_MS = 3_600_000;
const FIRST_PREFLIGHT_MS = 120_000;

export interface ServeOptions extends Endpoints {
  readonly stateFolder: string;
  readonly packageFolder?: string | undefined;
  readonly consoleFolder: string;
  readonly proxy: LocalProxyOptions | null;
  /** Paths of the script address driver's programs, by name. */
  readonly scripts: ReadonlyMap<string, string>;
  /** Allows loopback addresses as virtual IPs. */
  readonly allowLoopback: boolean;
  readonly alertAllow?: ApiDeps["alertAllow"];
  readonly version: string;
  readonly bootId?: string | undefined;
  /** Password hashing cost. Only tests lower it. */
  readonly passwordCost?: PasswordCost;
  /** A cluster to create at the first start. */
  readonly cluster: FirstCluster | null;
  /** Overrides the clouds' attestation services. */
  readonly issuers?: Issuers;
  /** Overrides the limits of this process. */
  readonly hostLimits?: HostLimits;
}
export interface FirstCluster {
  readonly id: string;
  readonly nodes: readonly { readonly id: string; readonly addresses: Record<string, string> }[];
  readonly addressDriver: AddressDriverKind;
  readonly addressSettings?: AddressSettings;
  readonly timers: "fast" | "default" | "tolerant";
}
export interface Served {
  /** Includes the machine secret, so it opens the console as an admin. */
  readonly url: string;
  /** Includes the one-time setup token; null once an admin exists. */
  readonly welcomeUrl: string | null;
  /** Includes no credentials. */
  readonly apiUrl: string;
  readonly agentUrl: string;
  /** Credentials for the CLI on this machine. */
  readonly localContext: { readonly url: string; readonly secret: string; readonly ca: string };
  readonly secretFile: string;
  readonly caFile: string;
  /** PEM. */
  readonly caCertificate: string;
  readonly caFingerprint: string;
  readonly storeId: string;
  close(): Promise<void>;
}

/** Resolves once both listeners are open. */
export async function serve(options: ServeOptions): Promise<Served> {
  const folder = await openStateFolder(options.stateFolder, systemClock.nowMs());
  const database = new Database(folder.databaseFile, systemRandom.id("store"));
  const capacity = capacityOf(options.hostLimits ?? readHostLimits());
  const load = new ServerLoad(capacity, stderrLogger);
  const cp = openControlPlane({
    load,
    bootId: options.bootId,
    longPollsMax: () => load.longPollsMax,
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
    records: sqliteRecordStore(database),
    log: sqliteEventLog(database, EVENTS_KEPT_MAX),
    blobs: sqliteBlobStore(database),
    logger: stderrLogger,
  });
  const { certificatePem, keyPem } = folder.ca;
  const ca = await openCa(certificatePem, fileCaKey(keyPem), cp.clock.nowMs);
  const { passwordCost } = options;
  const users = new Users(cp, { machineSecret: folder.secret, passwordCost });
  const auditLog = sqliteEventLog(database, AUDIT_KEPT_MAX);
  const audit = new AuditLog(auditLog, cp.records, cp.clock, cp.logger);
  let agentUrl = "";
  const incumbents = new Incumbents(cp);
  const nonces = memoryNonces(cp.clock.nowMs);
  const { issuers = {} } = options;
  const attestation = new Attestation({ cp, ca, incumbents, nonces, issuers });
  const identity = { ca, users, audit, incumbents, attestation, agentUrl: () => agentUrl };
  const { packageFolder, version } = options;
  const packages = packageFolder === undefined ? [] : await hashPackages(packageFolder, version);
  const alerts = { alertAllow: options.alertAllow, consoleUrl: (): string => apiUrl };
  const deps = { ...buildDeps(cp, options, identity), ...alerts, packages };
  await makeFirstCluster(cp, options.cluster);
  const { operatorListener, agentListener } = await openListeners(deps, options, nonces, load);
  const agentHost = advertisedHost(options.agents, options.names);
  agentUrl =
    options.agentUrl ?? `https://${hostPortText({ host: agentHost, port: agentListener.port })}`;
  const sweeping = sweep(deps, load);
  const alerting = new AlertWatch(deps);
  startFleetWork(deps, load);
  const scheme = options.tls === undefined ? "http" : "https";
  const apiUrl = options.consoleUrl ?? `${scheme}://${hostPortText(operatorListener)}`;
  const localHost = isWildcard(operatorListener.host) ? "127.0.0.1" : operatorListener.host;
  const localUrl = `${scheme}://${hostPortText({ host: localHost, port: operatorListener.port })}`;
  const firstRunToken = await users.firstRun.makeToken();
  return {
    welcomeUrl: firstRunToken === null ? null : `${apiUrl}/welcome#${firstRunToken}`,
    url: `${apiUrl}/?secret=${folder.secret}`,
    apiUrl,
    agentUrl,
    localContext: { url: localUrl, secret: folder.secret, ca: ca.certificatePem },
    secretFile: folder.secretFile,
    caFile: folder.caFile,
    caCertificate: ca.certificatePem,
    caFingerprint: ca.fingerprint,
    storeId: cp.storeId,
    async close() {
      sweeping.close();
      alerting.close();
      deps.addressChecks.close();
      cp.signals.close();
      await Promise.all([operatorListener.close(), agentListener.close()]);
      database.close();
    },
  };
}

interface Deps extends ApiDeps {
  readonly addressChecks: Reconciler;
}

function buildDeps(
  cp: ControlPlane,
  options: ServeOptions,
  identity: Pick<ApiDeps, "ca" | "users" | "audit" | "incumbents" | "attestation" | "agentUrl">,
): Deps {
  const findKey = findNodeKey(cp);
  const { records, clock, events, logger } = cp;
  // A circular dependency: a vote triggers reconciliation, which reads the witness record.
  const reconcile = (clusterId: string, moduleId: string) =>
    reconciler.request(clusterId, moduleId);
  const arbiter = openArbiter({
    isSignedBy,
    records,
    clock,
    events,
    logger,
    findKey,
    reconcile,
    decide: decideVote,
  });
  const driverOf = openDrivers(cp, options);
  const reconciler = new Reconciler({ cp, arbiter, driverOf });
  const { version, allowLoopback } = options;
  const base = { ...identity, cp, arbiter, driverOf, version, allowLoopback };
  return {
    ...openApi({ ...base, publicEndpoints: null, addressChecks: reconciler }),
    addressChecks: reconciler,
  };
}

async function makeFirstCluster(cp: ControlPlane, first: FirstCluster | null): Promise<void> {
  if (first === null || (await cp.clusters.read(EVERYWHERE, first.id)) !== null) return;
  const { id, nodes, ...settings } = first;
  const request = { ...settings, nodes: nodes.map((node) => ({ ...node })), seenVersion: 0 };
  const created = await putCluster(cp, id, request, "control-plane");
  if (!created.ok) throw new Error(`cluster ${id}: ${created.error.message}`);
}

async function openListeners(
  deps: ApiDeps,
  options: ServeOptions,
  nonces: Nonces,
  load: ServerLoad,
) {
  const { cp, ca } = deps;
  const tables = routeTables(deps);
  let hosts: ReadonlySet<string> = new Set();
  const operatorApp = buildOperatorApp(deps, {
    routes: tables.operators,
    hosts: () => hosts,
    consoleFolder: options.consoleFolder,
    addressOf,
  });
  const verifier = new SignatureVerifier(findNodeKey(cp), cp.clock.nowMs, nonces);
  const agentApp = buildAgentApp(cp, tables.agents, verifier, deps.incumbents, addressOf);
  const agentHost = advertisedHost(options.agents, options.names);
  const names = [options.operators.host, "127.0.0.1", "localhost", "::1", ...options.names];
  const issued = issuedCertificate(ca, [...new Set([agentHost, ...names])]);
  const presented = typeof options.tls === "object" ? fileCertificate(options.tls) : issued;
  const tls = { issued, presented: issued, timers: cp.timers, logger: cp.logger };
  const health = healthRoutes(cp.records);
  const downloads = packageRoutes(options.packageFolder ?? "", deps.packages ?? []);
  const agentRoutes = withRoutes(agentApp, sharedHostRoutes(cp.bootId), health, downloads);
  const agentListener = await listenHttps(agentRoutes, options.agents, {
    ...tls,
    connections: load.agents,
  });
  const consoleApp = withRoutes(operatorApp, health);
  const operatorListener = await (options.tls === undefined
    ? listenHttp(consoleApp, options.operators, load.operators)
    : listenHttps(consoleApp, options.operators, {
        ...tls,
        presented,
        connections: load.operators,
      }));
  const authorities = names.map((host) => hostPortText({ host, port: operatorListener.port }));
  if (options.consoleUrl !== undefined) authorities.push(new URL(options.consoleUrl).host);
  // Clients omit a default port, here or at a proxy.
  const portless = [
    ...authorities.map((authority) => authority.replace(/:(?:80|443)$/, "")),
    ...options.names,
  ];
  hosts = new Set([...authorities, ...portless].map((authority) => authority.toLowerCase()));
  return { operatorListener, agentListener };
}

/** Puts routes that need no authentication in front of the API. */
function withRoutes(api: Hono, ...publicRoutes: readonly Hono[]): Hono {
  const app = new Hono();
  for (const routes of publicRoutes) app.route("/", routes);
  return app.all("*", (c) => api.fetch(c.req.raw, c.env));
}

/** Periodically detects changes that raise no signal. */
function sweep({ cp, addressChecks, preflights }: Deps, load: ServerLoad): { close(): void } {
  let addressCheckAtMs = 0;
  let preflightAtMs = performance.now() + FIRST_PREFLIGHT_MS;
  let isClosed = false;
  let timer = cp.timers.after(0, run);
  function run() {
    sweepOnce()
      .catch((error) => cp.logger.log("E", `sweep: ${String(error)}`))
      .finally(() => {
        if (!isClosed) timer = cp.timers.after(load.pace.sweepPauseMs, run);
      });
  }
  async function sweepOnce(): Promise<void> {
    const nowMs = performance.now();
    const checksAddresses = nowMs >= addressCheckAtMs;
    const runsPreflight = nowMs >= preflightAtMs;
    for await (const id of clusterNames(cp)) {
      if (isClosed) return;
      await sweepCluster(cp, id);
      if (checksAddresses) await addressChecks.sweep(id);
      if (runsPreflight) startPreflight(id);
    }
    if (checksAddresses) addressCheckAtMs = nowMs + ADDRESS_CHECK_MS;
    if (runsPreflight) preflightAtMs = nowMs + PREFLIGHT_MS;
  }
  /** Not awaited, so that a hanging cloud API cannot delay the detection of silent nodes. */
  function startPreflight(id: string): void {
    preflights.sweep(id).catch((error) => cp.logger.log("E", `preflight: ${String(error)}`));
  }
  return {
    close() {
      isClosed = true;
      timer.cancel();
    },
  };
}

export const CONSOLE_FOLDER = join(import.meta.dirname, "../../../console/dist");
