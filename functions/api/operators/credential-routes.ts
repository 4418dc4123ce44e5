/** Lists join tokens and certificates, and revokes tokens. node-identity-routes.ts revokes certificates. */

import { X509Certificate } from "node:crypto";
import { failure } from "#model/contract/errors.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { err, ok } from "#model/shared/result.ts";
import { hashOf } from "../../access/nodes/revocation.ts";
import { markRemovedActors } from "../../access/users/removed-actors.ts";
import { pageOf } from "../../state/paging.ts";
import { EVERYWHERE } from "../../state/records.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { type Route, route } from "../http/route.ts";

export const credentialRoutes = (deps: ApiDeps): readonly Route[] => [
  ...tokenRoutes(deps),
  certificatesRoute(deps),
];

async function usableTokens({ cp }: ApiDeps, clusterId: string) {
  const nowMs = cp.clock.nowMs();
  return (await cp.tokens.list(EVERYWHERE)).filter(
    ({ value }) =>
      value.clusterId === clusterId && value.usedAtMs === null && value.expiresAtMs > nowMs,
  );
}

const tokenRoutes = (deps: ApiDeps): readonly Route[] => [
  route(nodeApi.listTokens, {
    summary: "Lists the join tokens that are neither used nor expired, without their secrets.",
    async handle({ params: { c }, query }) {
      const cluster = await findCluster(deps, c);
      if (!cluster.ok) return cluster;
      const tokens = (await usableTokens(deps, c))
        .map(({ value: { id, node, madeBy, createdAtMs, expiresAtMs } }) => ({
          id,
          node,
          createdBy: madeBy,
          createdAtMs,
          expiresAtMs,
        }))
        .sort((a, b) => a.expiresAtMs - b.expiresAtMs);
      const { items, next } = pageOf(tokens, query, ({ id }) => id);
      const marked = await markRemovedActors(deps.users.accounts, items, (token) => ({
        actor: token.createdBy,
        atMs: token.createdAtMs,
      }));
      return ok({ tokens: marked, next });
    },
  }),
  route(nodeApi.revokeToken, {
    summary: "Revokes an unused join token.",
    change: { command: ({ params: { c, id } }) => line(c, "token", "revoke", id) },
    async handle({ params: { c, id } }) {
      const token = (await usableTokens(deps, c)).find(({ value }) => value.id === id);
      if (token && (await deps.cp.tokens.remove(EVERYWHERE, token.id, token.version)))
        return ok({});
      const remedy =
        "see mirrorfarm token ls; if a node joined with it, run mirrorfarm node revoke";
      return err(failure("notFound", `no unused join token with this id in cluster ${c}`, remedy));
    },
  }),
];

const certificatesRoute = (deps: ApiDeps): Route =>
  route(nodeApi.listCertificates, {
    summary: "Returns the CA certificate, and the certificate expiry of each node that has joined.",
    async handle({ params: { c }, query }) {
      const cluster = await findCluster(deps, c);
      if (!cluster.ok) return cluster;
      const { fingerprint, certificatePem: certificate } = deps.ca;
      const expiresAtMs = new X509Certificate(certificate).validToDate.getTime();
      const certificates = (await deps.cp.nodes.list(c)).map(({ id, value }) => ({
        node: id,
        keySha256: hashOf(value.publicKey),
        joinedAtMs: value.enrolledAtMs,
        expiresAtMs: value.certificateEndsAtMs,
      }));
      const { items, next } = pageOf(certificates, query, ({ node }) => node);
      return ok({
        authority: { fingerprint, expiresAtMs, certificate },
        certificates: items,
        next,
      });
    },
  });
