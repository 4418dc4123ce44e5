/** Puts a listener's connection limit and request priorities in front of its application. */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import { getRequestListener } from "@hono/node-server";
import type { Hono } from "hono";
import { agentApi } from "#model/contract/routes/agent.ts";
import { voteApi } from "#model/contract/routes/vote.ts";
import type { Connections, RequestKind } from "./connections.ts";
import { RoutineQueue } from "./routine-queue.ts";

const VOTE_PATH = new RegExp(`^${voteApi.request.path.replace(":m", "[^/]+")}$`);
const POLL_PATHS: readonly string[] = [agentApi.pollCommands.path, agentApi.configuration.path];

function kindOf({ url = "" }: IncomingMessage): RequestKind {
  const [path = ""] = url.split("?", 1);
  // A load balancer whose health check times out forwards no votes.
  if (VOTE_PATH.test(path) || path === "/healthz") return "vote";
  return POLL_PATHS.includes(path) ? "poll" : "other";
}

export function admitRequests(
  server: Server,
  app: Pick<Hono, "fetch">,
  connections: Connections,
): void {
  const respond = getRequestListener(app.fetch);
  const queue = new RoutineQueue(connections.limit);
  server.on("connection", (socket) => {
    connections.accept(socket);
    queue.giveWay();
  });
  server.on("request", async (request: IncomingMessage, response: ServerResponse) => {
    const kind = kindOf(request);
    response.on("close", connections.beginRequest(request.socket, kind));
    if (kind === "vote") queue.giveWay();
    else if (!(await queue.admit())) return void response.writeHead(503).end();
    // The client may have given up while its request was queued.
    if (!request.socket.destroyed) void respond(request, response);
  });
}
