/** A client of the control plane's operator API, for tests and the playground. */

import type { EnrolmentToken } from "#model/contract/access/enrolment.ts";
import type { CommandRequest, Operation } from "#model/contract/agent/commands.ts";
import type { Job } from "#model/contract/jobs/jobs.ts";
import { BACKUP_JOB_KINDS } from "#model/contract/routes/job-list.ts";
import type { EventRecord } from "#model/contract/status/events.ts";
import type { FailoverPicture, FailoverSummary } from "#model/contract/status/failover.ts";
import type { ClusterSnapshot } from "#model/contract/status/snapshot.ts";

export type CallResult<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly status: number; readonly text: string };

/** Sends an HTTP request, either directly or from another network namespace. */
export type Transport = (
  method: string,
  path: string,
  headers: Record<string, string>,
  body: Uint8Array | null,
) => Promise<{ status: number; text: string }>;

export const fetchTransport =
  (origin: string, timeoutMs = 10_000): Transport =>
  async (method, path, headers, body) => {
    const response = await fetch(`${origin}${path}`, {
      method,
      headers,
      signal: AbortSignal.timeout(timeoutMs),
      ...(body === null ? {} : { body: new Uint8Array(body) }),
    });
    return { status: response.status, text: await response.text() };
  };

export class OperatorClient {
  readonly #transport: Transport;
  readonly #secret: string;
  readonly #cluster: string;

  constructor(transport: Transport, secret: string, cluster: string) {
    this.#transport = transport;
    this.#secret = secret;
    this.#cluster = cluster;
  }

  /** Status 0 means no response. */
  async call<T>(method: string, path: string, body: unknown = null): Promise<CallResult<T>> {
    const isBytes = body instanceof Uint8Array;
    const bytes = isBytes ? body : body === null ? null : Buffer.from(JSON.stringify(body));
    const headers = {
      authorization: `Bearer ${this.#secret}`,
      ...(bytes === null
        ? {}
        : { "content-type": isBytes ? "application/octet-stream" : "application/json" }),
      ...(method === "POST" ? { "idempotency-key": crypto.randomUUID() } : {}),
    };
    try {
      const response = await this.#transport(method, path, headers, bytes);
      if (response.status >= 200 && response.status < 300) {
        return { ok: true, value: JSON.parse(response.text) };
      }
      return { ok: false, status: response.status, text: response.text };
    } catch (error) {
      return { ok: false, status: 0, text: error instanceof Error ? error.message : String(error) };
    }
  }

  snapshot(): Promise<CallResult<ClusterSnapshot>> {
    return this.call("GET", `/v1/clusters/${this.#cluster}`);
  }

  changes(): Promise<CallResult<unknown>> {
    return this.call("GET", `/v1/clusters/${this.#cluster}/changes`);
  }

  token(
    node: string,
    addresses: Record<string, string>,
  ): Promise<CallResult<{ token: typeof EnrolmentToken; agentUrl: string }>> {
    return this.call("POST", `/v1/clusters/${this.#cluster}/tokens`, { node, addresses });
  }

  upload(moduleId: string, archive: Uint8Array): Promise<CallResult<unknown>> {
    const path = `/v1/clusters/${this.#cluster}/modules/${moduleId}/configuration`;
    return this.call("PUT", path, archive);
  }

  command(moduleId: string, request: CommandRequest): Promise<CallResult<Operation>> {
    return this.call("POST", `/v1/clusters/${this.#cluster}/modules/${moduleId}/commands`, request);
  }

  operation(id: string): Promise<CallResult<Operation>> {
    return this.call("GET", `/v1/operations/${id}`);
  }

  events(moduleId: string): Promise<CallResult<{ events: EventRecord[] }>> {
    return this.call("GET", `/v1/clusters/${this.#cluster}/events?module=${moduleId}&limit=500`);
  }

  backupJobs(moduleId: string): Promise<CallResult<{ jobs: Job[] }>> {
    return this.call(
      "GET",
      `/v1/jobs?cluster=${this.#cluster}&kind=${BACKUP_JOB_KINDS}&subject=${moduleId}`,
    );
  }

  failovers(moduleId: string): Promise<CallResult<{ failovers: FailoverSummary[] }>> {
    return this.call("GET", `/v1/clusters/${this.#cluster}/modules/${moduleId}/failovers`);
  }

  failover(moduleId: string, id: string): Promise<CallResult<FailoverPicture>> {
    return this.call("GET", `/v1/clusters/${this.#cluster}/modules/${moduleId}/failovers/${id}`);
  }
}
