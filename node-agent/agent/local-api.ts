/**
 * The agent's local API, on a Unix socket that only root can open. It serves this node's status and
 * commands while the control plane is unreachable. Commands have the same form as in the control
 * plane's API and are as safe, because the quorum protocol decides on both.
 */

import { randomUUID } from "node:crypto";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import { join } from "node:path";
import { CommandRequest, type CommandResult } from "#model/contract/agent/commands.ts";
import type { NodeReport } from "#model/contract/agent/report.ts";
import { ModuleName } from "#model/contract/common.ts";
import { GrowthOrder } from "#model/contract/jobs/growth.ts";
import {
  type LocalRehearsal,
  LocalRehearsalRequest,
  type NodeRun,
} from "#model/contract/protect/standby.ts";
import type { ClusterId, ModuleId, NodeId } from "#model/shared/ids.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import type { Check } from "../cluster/checks/check.ts";
import type { VerbRequest, VerbResult } from "../modules/lifecycle/safekit-verbs.ts";
import { VerbRequestSchema } from "../modules/lifecycle/verb-schema.ts";
import { host } from "../platform/host.ts";
import { createServer } from "../platform/http.ts";
import { listenOnSocket } from "../platform/local-socket.ts";

export type LocalApiOptions = {
  readonly stateDirectory: string;
  readonly clusterId: ClusterId;
  readonly nodeId: NodeId;
  report(): Promise<NodeReport>;
  checkPorts?(): Promise<readonly Check[]>;
  /** Reloads the stored identity, which may name another control plane. */
  reloadIdentity?(): Promise<void>;
  /** A package transaction begins or ends; the package manager waits for the response. */
  onPackageHook?(): Promise<void>;
  readonly rehearse?:
    | ((moduleId: ModuleId, request: LocalRehearsalRequest) => LocalRehearsal)
    | undefined;
  readonly grow?: ((order: GrowthOrder) => NodeRun) | undefined;
  command(moduleId: ModuleId, request: CommandRequest): Promise<Omit<CommandResult, "id">>;
  /** A verb of the `safekit` command; null: this agent runs no modules. */
  verb(request: VerbRequest): Promise<VerbResult> | null;
};

const SOCKET_NAME = "agent.sock";
const BODY_BYTES_MAX = 64 * 1024;
/** See `verbPath` in modules/lifecycle/safekit-verbs.ts. */
const VERB = /^\/v1\/local\/modules\/[^/]+\/verbs$/;
const COMMAND = /^\/v1\/modules\/([^/]+)\/commands$/;
const GROWTH = /^\/v1\/modules\/[\w-]+\/growth$/;
const REHEARSAL = /^\/v1\/modules\/([\w-]+)\/rehearsal$/;

/** Listens on the socket, replacing one that a crashed agent left behind. */
export function openLocalApi(options: LocalApiOptions): Server {
  const path = join(options.stateDirectory, SOCKET_NAME);
  const server = createServer({ requestTimeout: 10_000 }, (request, response) => {
    handleRequest(options, request, response).catch((error: unknown) => {
      const message = error instanceof Error ? error.message : String(error);
      // Setting a status after the headers were sent would throw, and crash the agent.
      if (response.headersSent) response.destroy();
      else refuse(response, 500, "internal", message);
    });
  });
  server.maxConnections = 32;
  if (host.name === "windows") return server.listen(host.localEndpoint(path));
  listenOnSocket(server, path, (error) => {
    throw error;
  });
  return server;
}

async function handleRequest(
  options: LocalApiOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { clusterId, nodeId } = options;
  const path = request.url ?? "/";
  if (request.method === "GET" && path === "/v1/status") {
    send(response, 200, { clusterId, nodeId, report: await options.report() });
    return;
  }
  if (request.method === "GET" && path === "/v1/ports" && options.checkPorts) {
    send(response, 200, await options.checkPorts());
    return;
  }
  if (request.method === "POST" && path === "/v1/identity/reload" && options.reloadIdentity) {
    await options.reloadIdentity();
    send(response, 200, {});
    return;
  }
  if (request.method === "POST" && path === "/v1/packages") {
    await options.onPackageHook?.();
    send(response, 200, {});
    return;
  }
  if (request.method === "POST" && VERB.test(path)) {
    await handleVerb(options, request, response);
    return;
  }
  const rehearsed = REHEARSAL.exec(path)?.[1];
  if (request.method === "POST" && rehearsed !== undefined && options.rehearse) {
    const body = LocalRehearsalRequest.parse(parseJson(await readBody(request)));
    send(response, 200, options.rehearse(rehearsed, body));
    return;
  }
  if (request.method === "POST" && GROWTH.test(path) && options.grow) {
    send(response, 200, options.grow(GrowthOrder.parse(parseJson(await readBody(request)))));
    return;
  }
  const moduleId = ModuleName.safeParse(COMMAND.exec(path)?.[1]);
  if (request.method !== "POST" || !moduleId.success) {
    refuse(
      response,
      404,
      "notFound",
      "no such route: use GET /v1/status or POST /v1/modules/NAME/commands",
    );
    return;
  }
  const body = CommandRequest.safeParse(parseJson(await readBody(request)));
  if (!body.success) {
    refuse(response, 400, "badRequest", "invalid command");
    return;
  }
  const result = await options.command(moduleId.data, body.data);
  send(response, 200, { id: `local-${randomUUID()}`, ...result });
}

async function handleVerb(
  options: LocalApiOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const body = VerbRequestSchema.safeParse(parseJson(await readBody(request)));
  const verbResult = body.success ? await options.verb(body.data) : null;
  if (verbResult === null)
    refuse(response, 404, "notFound", "unknown module or command on this node");
  else send(response, 200, verbResult);
}

async function readBody(request: IncomingMessage): Promise<string> {
  let text = "";
  // A multi-byte character may span two chunks.
  request.setEncoding("utf8");
  for await (const part of request) {
    text += String(part);
    if (text.length > BODY_BYTES_MAX) throw new Error("the request is too large");
  }
  return text;
}

function send(response: ServerResponse, status: number, body: unknown): void {
  const text = JSON.stringify(body);
  response.writeHead(status, { "content-type": "application/json" });
  response.end(text);
}

function refuse(response: ServerResponse, status: number, code: string, message: string): void {
  send(response, status, { code, message, remedy: "", requestId: "local" });
}
