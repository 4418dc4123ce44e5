/**
 * Serves votes, reports and commands. Failovers wait for this function, so it loads no address
 * driver, certificate library or module parser.
 */
import { handle } from "@hono/aws-lambda";
import * as z from "zod/mini";
import { SIGNATURE_HEADERS } from "#model/contract/access/signature.ts";
import { Environment } from "./environment.ts";
import { openDeps } from "./open-deps.ts";
import {
  acceptConnection,
  openAuthentication,
  startReads,
  VOTE_PATH,
  voteApp,
} from "./vote-app.ts";

/** How long a committed vote waits for the queue message that was sent alongside its write. */
const QUEUE_GRACE_MS = 200;

const Connect = z.object({
  requestContext: z.object({ eventType: z.literal("CONNECT"), connectionId: z.string() }),
  headers: z.record(z.string(), z.string()),
});

const deps = await openDeps(Environment.parse(process.env));
const authentication = openAuthentication(deps);
const respond = handle(voteApp(deps, authentication));

/** Called by a function URL (payload format 2.0), and by the push channel's `$connect` route. */
export async function handler(
  event: Parameters<typeof respond>[0],
): Promise<{ statusCode: number }> {
  if (!("rawPath" in event)) {
    const { requestContext, headers } = Connect.parse(event);
    const { connectionId } = requestContext;
    return { statusCode: await acceptConnection(deps, authentication, connectionId, headers) };
  }
  const response = await deps.prefetch(
    () => startReads(deps, event.rawPath, event.headers[SIGNATURE_HEADERS.node] ?? ""),
    () => respond(event),
  );
  await deps.notifications.settle(VOTE_PATH.test(event.rawPath) ? QUEUE_GRACE_MS : undefined);
  return response;
}
