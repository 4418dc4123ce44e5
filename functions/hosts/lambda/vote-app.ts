import type { Hono } from "hono";
import { PUSH_TARGET, parseSigner } from "#model/contract/access/signature.ts";
import { ModuleName } from "#model/contract/common.ts";
import { ERROR_STATUS } from "#model/contract/errors.ts";
import { ok } from "#model/shared/result.ts";
import { Incumbents } from "../../access/nodes/incumbents.ts";
import { findNodeKey } from "../../access/nodes/node-keys.ts";
import { SignatureVerifier } from "../../access/nodes/request-signature.ts";
import { buildAgentApp } from "../../api/agents/agent-app.ts";
import { nodeWorkRoutes } from "../../api/agents/node-work-routes.ts";
import { voteRoutes } from "../../api/agents/vote-routes.ts";
import { authenticateNodes } from "../../api/http/authenticate.ts";
import { pendingQueries } from "../../operations/diagnostics/query-mailbox.ts";
import { readActivity } from "../../state/commands/operation-activity.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { lastContactIn } from "../../witness/reports.ts";
import { ForwardedHeaders } from "./forwarded-headers.ts";
import type { CloudDeps } from "./open-deps.ts";

export const VOTE_PATH = /^\/v1\/modules\/([^/]+)\/votes$/;

export const openAuthentication = ({ cp, nonces }: CloudDeps): Authentication => ({
  verifier: new SignatureVerifier(findNodeKey(cp), cp.clock.nowMs, nonces),
  incumbents: new Incumbents(cp, lastContactIn(cp.reports)),
});
type Authentication = { readonly verifier: SignatureVerifier; readonly incumbents: Incumbents };

/** Serves the nodes' signed votes, reports and command polls. */
export function voteApp(
  deps: CloudDeps,
  { verifier, incumbents } = openAuthentication(deps),
): Hono {
  const routes = [...voteRoutes(deps), ...nodeWorkRoutes(deps)];
  const direct = new ForwardedHeaders(null);
  return buildAgentApp(deps.cp, routes, verifier, incumbents, (c) => direct.addressOf(c));
}

/** Prefetches the request's records. The signer is not verified yet, so nothing is decided here. */
export function startReads(
  { cp, arbiter }: CloudDeps,
  path: string,
  claimed: string,
): readonly Promise<unknown>[] {
  const signer = parseSigner(claimed);
  if (signer === null) return [];
  const { clusterId, nodeId } = signer;
  const common = [cp.clusters.read(EVERYWHERE, clusterId), cp.incumbents.read(clusterId, nodeId)];
  const moduleId = ModuleName.safeParse(VOTE_PATH.exec(path)?.[1]).data;
  // A vote may carry the signatures of other nodes.
  if (moduleId !== undefined)
    return [...common, cp.nodes.list(clusterId), arbiter.record(clusterId, moduleId)];
  const work = [readActivity(cp, clusterId), pendingQueries(cp, signer)];
  const report = path.endsWith("/report") ? [cp.reports.read(clusterId, nodeId)] : [];
  return [...common, ...report, cp.nodes.read(clusterId, nodeId), ...work];
}

/** The HTTP status of a WebSocket handshake, which is authenticated like any request of a node. */
export async function acceptConnection(
  { cp, push }: CloudDeps,
  { verifier, incumbents }: Authentication,
  connectionId: string,
  headers: Readonly<Record<string, string>>,
): Promise<number> {
  const authenticate = authenticateNodes(cp, verifier, incumbents);
  const caller = await authenticate({
    method: "GET",
    path: PUSH_TARGET,
    body: async () => ok(new Uint8Array()),
    // A WebSocket API does not convert header names to lower case.
    header: (name) => Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1],
  });
  if (!caller.ok) return ERROR_STATUS[caller.error.code];
  if (caller.value.kind !== "node") return ERROR_STATUS.notSignedIn;
  return (await push?.register(caller.value, connectionId)) ? 200 : ERROR_STATUS.unavailable;
}
