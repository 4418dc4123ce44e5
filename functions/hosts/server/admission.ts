/** Puts a listener's connection limit and request priorities in front of its application. */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import { Server as TlsServer } from "node:tls";
import { getRequestListener } from "@hono/node-server";
import type { Hono } from "hono";
import { agentApi } from "#model/contract/routes/agent.ts";
import { voteApi } from "#model/contract/routes/vote.ts";
import type { Connections, RequestKind } from "./connections.ts";
import { Scheduler } from "./scheduler.ts";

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
  const scheduler = new Scheduler(connections.limit);
  // A TLS server's own listener would start the handshake at once.
  const handshakes = server instanceof TlsServer ? server.listeners("connection") : [];
  if (handshakes.length > 0) server.removeAllListeners("connection");
  server.on("connection", async (socket) => {
    connections.accept(socket);
    if (handshakes.length === 0) return;
    socket.on("error", () => socket.destroy());
    if (!(await scheduler.admitHandshake())) socket.destroy();
    if (!socket.destroyed) for (const start of handshakes) start.call(server, socket);
  });
  server.on("request", async (request: IncomingMessage, response: ServerResponse) => {
    const kind = kindOf(request);
    response.on("close", connections.beginRequest(request.socket, kind));
    if (kind !== "vote" && !(await scheduler.admitRequest()))
      return void response.writeHead(503).end();
    // The client may have given up while its request was queued.
    if (!request.socket.destroyed) void respond(request, response);
  });
}
