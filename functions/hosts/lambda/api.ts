/**
 * Serves the operator API, the console and infrequent node requests (enrolment, certificates and
 * configuration), behind an HTTP API or a function URL (payload format 2.0).
 *
 * Two direct invocations are authorized by `lambda:InvokeFunction`. They need no stored secret, and
 * no HTTP request can imitate them:
 * - `{"welcome": true}` returns the first-admin setup page.
 * - `{"key": {"name": "ops", "grants": {"*": "admin"}, "expiresInMs": 3600000}}` returns an API
 * key, which restores access if all passwords are lost.
 */

import { join } from "node:path";
import { KMSClient } from "@aws-sdk/client-kms";
import { handle } from "@hono/aws-lambda";
import * as z from "zod/mini";
import { NewKey } from "#model/contract/access/users.ts";
import packageFacts from "../../../package.json" with { type: "json" };
import { NodePackage } from "../../access/nodes/installer.ts";
import { kmsCaKey } from "../../access/nodes/kms-ca-key.ts";
import { BATCH_REQUEST_MS } from "../../state/stores/dynamodb/client-settings.ts";
import { readAlertAllow } from "./alert-environment.ts";
import { openApiApp } from "./api-app.ts";
import { ApiEnvironment } from "./environment.ts";
import { trackFleetChanges } from "./fleet-changes.ts";
import { ForwardedHeaders } from "./forwarded-headers.ts";
import { openDeps } from "./open-deps.ts";

const environment = ApiEnvironment.parse(process.env);
const {
  MIRRORFARM_CA_KEY: caKeyId,
  MIRRORFARM_URL: url = null,
  MIRRORFARM_DOOR_WORD: originSecret = null,
} = environment;
const deps = await openDeps(environment, BATCH_REQUEST_MS);
const { app, makeKey, welcome } = await openApiApp(deps, {
  caKeyId,
  url,
  version: packageFacts.version,
  packages: z.array(NodePackage).parse(JSON.parse(environment.MIRRORFARM_PACKAGES ?? "[]")),
  aws: {
    account: environment.MIRRORFARM_ACCOUNT,
    region: environment.AWS_REGION,
    addressRoles: environment.MIRRORFARM_ADDRESS_ROLES?.split(",") ?? [],
  },
  alertAllow: readAlertAllow(),
  forwarded: new ForwardedHeaders(originSecret),
  caKey: kmsCaKey(new KMSClient({ region: environment.AWS_REGION }), caKeyId),
  consoleFolder: join(import.meta.dirname, "console"),
});
const invalidateRows = trackFleetChanges(deps);
const respond = handle(app);

type HttpCall = Parameters<typeof respond>[0];
const KeyRequest = z.object({ key: NewKey });
type DirectInvocation = z.infer<typeof KeyRequest> | { readonly welcome: true };

export const handler = async (call: HttpCall | DirectInvocation) => {
  if ("key" in call) return makeKey(KeyRequest.parse(call).key);
  if ("welcome" in call) return welcome();
  return respond(call).finally(() => {
    invalidateRows();
    return deps.notifications.settle();
  });
};
