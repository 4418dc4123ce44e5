/** What all AWS requests of the commands share. */
import { globalAgent } from "node:https";

/** The global agent honours NODE_USE_ENV_PROXY; the SDK's own does not. */
export const requestHandler = {
  connectionTimeout: 10_000,
  socketTimeout: 40_000,
  httpsAgent: globalAgent,
};

/** Client settings for the variables of 0.4.0, whose names lack an underscore that the SDK's have. */
export function legacyEndpoint(service: "AUTOSCALING" | "SERVICEQUOTAS"): { endpoint?: string } {
  const endpoint = process.env[`AWS_ENDPOINT_URL_${service}`];
  return endpoint ? { endpoint } : {};
}

/** Turns the error for a resource that does not exist into null. */
export const unlessAbsent = <T>(request: Promise<T>): Promise<T | null> =>
  request.catch((error: unknown) => {
    if (/NotFound|NoSuchBucket|does not exist/.test(String(error))) return null;
    throw error;
  });
