import { existsSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod/mini";
import { type CommandRequest, CommandResult } from "#model/contract/agent/commands.ts";
import { NodeReport } from "#model/contract/agent/report.ts";
import { ClusterName, NodeName } from "#model/contract/common.ts";
import type { GrowthOrder } from "#model/contract/jobs/growth.ts";
import {
  LocalRehearsal,
  type LocalRehearsalRequest,
  NodeRun,
} from "#model/contract/protect/standby.ts";
import { REQUEST_MS_MAX } from "#model/shared/time-limits.ts";
import { Check } from "../../node-agent/cluster/checks/check.ts";
import { host } from "../../node-agent/platform/host.ts";
import { callJson, type Endpoint } from "../shared/http-json.ts";
import type { Session } from "../shared/session.ts";

/**
 * The client for the local agent's Unix socket, used when the control plane is unreachable. The
 * agent uses the API's schemas and safety checks, but covers only this node. A command returns once
 * it is completed, refused or started.
 */

/** The socket in the agent's state directory, mode 0600. */
export const SOCKET_NAME = "agent.sock";
const COMMAND_MS_MAX = 120_000;

/** This node's current report. */
export const LocalStatus = z.object({
  clusterId: ClusterName,
  nodeId: NodeName,
  report: NodeReport,
});
export type LocalStatus = z.infer<typeof LocalStatus>;

export class LocalAgent {
  readonly #endpoint: Endpoint;
  readonly #signal: AbortSignal;

  constructor(stateDirectory: string, signal: AbortSignal) {
    this.#endpoint = {
      kind: "socket",
      path: host.localEndpoint(join(stateDirectory, SOCKET_NAME)),
    };
    this.#signal = signal;
  }

  status(): Promise<LocalStatus> {
    const request = { method: "GET", path: "/v1/status", timeoutMs: REQUEST_MS_MAX };
    return callJson(this.#endpoint, { ...request, signal: this.#signal }, LocalStatus);
  }

  checkPorts(): Promise<Check[]> {
    const request = { method: "GET", path: "/v1/ports", timeoutMs: REQUEST_MS_MAX };
    return callJson(this.#endpoint, { ...request, signal: this.#signal }, z.array(Check));
  }

  async reloadIdentity(): Promise<void> {
    const request = { method: "POST", path: "/v1/identity/reload", timeoutMs: REQUEST_MS_MAX };
    await callJson(this.#endpoint, { ...request, signal: this.#signal }, z.unknown());
  }

  command(moduleId: string, body: CommandRequest): Promise<CommandResult> {
    return this.#post(`${encodeURIComponent(moduleId)}/commands`, body, CommandResult);
  }

  rehearse(moduleId: string, body: LocalRehearsalRequest): Promise<LocalRehearsal> {
    return this.#post(`${encodeURIComponent(moduleId)}/rehearsal`, body, LocalRehearsal);
  }

  grow(order: GrowthOrder): Promise<NodeRun> {
    return this.#post(`${encodeURIComponent(order.moduleId)}/growth`, order, NodeRun);
  }

  #post<T>(path: string, body: object, response: z.ZodMiniType<T>): Promise<T> {
    const request = {
      method: "POST",
      path: `/v1/modules/${path}`,
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
      timeoutMs: COMMAND_MS_MAX,
    };
    return callJson(this.#endpoint, { ...request, signal: this.#signal }, response);
  }
}

/** The agent whose state directory `--state` names. */
export const localAgent = (session: Session): LocalAgent =>
  new LocalAgent(session.stateDirectory, session.terminal.signal);

/** False on a workstation or a control host, and for an account that cannot read the agent's state. */
export const isNode = ({ stateDirectory }: Session): boolean =>
  existsSync(join(stateDirectory, SOCKET_NAME)) || existsSync(join(stateDirectory, "modules"));
