/**
 * Issues Google tokens to the unmodified official credentials, as a metadata server ("Access tokens
 * from the metadata server") and in exchange for an AWS identity ("Workload identity federation").
 */

import { createServer } from "node:http";
import { bodyOf } from "../core/cloud-server.ts";

export const TOKEN = "ya29.emulated";
const LIFETIME_S = 3600;
const SERVICE_ACCOUNT = "mirrorfarm@shop-project.iam.gserviceaccount.com";

export const isToken = (authorization: string | undefined): boolean =>
  authorization === `Bearer ${TOKEN}`;

export interface TokenService {
  readonly url: string;
  /** Environment variables that direct a client to this service. */
  readonly environment: Readonly<Record<string, string>>;
  /** The parameters of each token exchange. */
  readonly exchanges: readonly URLSearchParams[];
  stop(): Promise<void>;
}

export async function startTokenService(): Promise<TokenService> {
  const exchanges: URLSearchParams[] = [];
  const respond = (path: string, body: string): object | string | null => {
    if (path === "/computeMetadata/v1/instance") return "";
    if (/^\/computeMetadata\/v1\/instance\/service-accounts\/default\/token/.test(path)) {
      return { access_token: TOKEN, expires_in: LIFETIME_S, token_type: "Bearer" };
    }
    if (path === "/v1/token") {
      exchanges.push(new URLSearchParams(body));
      const issued = "urn:ietf:params:oauth:token-type:access_token";
      const token = { access_token: "federated", expires_in: LIFETIME_S, token_type: "Bearer" };
      return { ...token, issued_token_type: issued };
    }
    if (path === `/v1/projects/-/serviceAccounts/${SERVICE_ACCOUNT}:generateAccessToken`) {
      return { accessToken: TOKEN, expireTime: "2099-01-01T00:00:00Z" };
    }
    return null;
  };
  const server = createServer((request, response) => {
    void bodyOf(request).then((body) => {
      const { pathname } = new URL(request.url ?? "", "http://localhost");
      const found = respond(pathname, body);
      const isText = typeof found === "string";
      response.setHeader("metadata-flavor", "Google");
      response.setHeader("content-type", isText ? "application/text" : "application/json");
      response.statusCode = found === null ? 404 : 200;
      response.end(isText ? found : JSON.stringify(found ?? {}));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  // Do not keep the process alive.
  server.unref();
  const bound = server.address();
  const port = typeof bound === "object" && bound !== null ? bound.port : 0;
  return {
    url: `http://127.0.0.1:${port}`,
    environment: { GCE_METADATA_HOST: `127.0.0.1:${port}` },
    exchanges,
    async stop() {
      const closed = new Promise((resolve) => server.close(resolve));
      server.closeAllConnections();
      await closed;
    },
  };
}

/** A file for GOOGLE_APPLICATION_CREDENTIALS, as `gcloud iam workload-identity-pools` writes it. */
export const federatedCredentials = (url: string): object => ({
  type: "external_account",
  audience:
    "//iam.googleapis.com/projects/123456/locations/global/workloadIdentityPools/mirrorfarm/providers/aws",
  subject_token_type: "urn:ietf:params:aws:token-type:aws4_request",
  token_url: `${url}/v1/token`,
  service_account_impersonation_url: `${url}/v1/projects/-/serviceAccounts/${SERVICE_ACCOUNT}:generateAccessToken`,
  credential_source: {
    environment_id: "aws1",
    regional_cred_verification_url:
      "https://sts.{region}.amazonaws.com?Action=GetCallerIdentity&Version=2011-06-15",
  },
});
