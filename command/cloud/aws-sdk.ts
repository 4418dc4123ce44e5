/** What all AWS requests of the commands share. */
import { globalAgent } from "node:https";

/** The global agent honours NODE_USE_ENV_PROXY; the SDK's own does not. */
export const requestHandler = {
  connectionTimeout: 10_000,
  socketTimeout: 40_000,
  httpsAgent: globalAgent,
};

/** Turns the error for a resource that does not exist into null. */
export const unlessAbsent = <T>(request: Promise<T>): Promise<T | null> =>
  request.catch((error: unknown) => {
    if (/NotFound|NoSuchBucket|does not exist/.test(String(error))) return null;
    throw error;
  });
