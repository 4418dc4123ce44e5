import { randomBytes } from "node:crypto";
import type { CommandRequest, Operation } from "#model/contract/agent/commands.ts";
import {
  ARCHIVE_BYTES_MAX,
  type ModuleUploadAnswer,
  PIECE_BYTES_MAX,
} from "#model/contract/cluster/configuration.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { operationApi } from "#model/contract/routes/operation.ts";
import {
  type ApiRequest,
  buildRequest,
  type InputArgument,
  type Payload,
  type QueryInput,
  type ResponseOf,
  responseSchema,
} from "#model/contract/routes/request.ts";
import { RESUME_HEADER, RESUME_PAUSE_MS } from "#model/contract/routes/resume.ts";
import type { JsonRoute, ParamsOf, RouteDeclaration } from "#model/contract/routes/route.ts";
import type { ClusterSnapshot, ModuleView } from "#model/contract/status/snapshot.ts";
import { REQUEST_MS_MAX, RESUME_MS_MAX } from "#model/shared/time-limits.ts";
import type { Context } from "./context.ts";
import { CliError, EXIT, InProgress } from "./exit.ts";
import {
  callHttp,
  type Endpoint,
  type HttpRequest,
  type HttpResponse,
  parseResponse,
} from "./http-json.ts";
import { pause } from "./pause.ts";
import { ReleaseCheck } from "./release-check.ts";

const TRANSFER_MS_MAX = 60_000;
/** Clusters that an error message names. */
const NAMED_MAX = 10;

/** `c` defaults to the selected cluster. */
type CliInput<R extends RouteDeclaration> = Omit<ParamsOf<R>, "c"> & {
  readonly c?: string;
} & Payload<R>;

/** The CLI's client for the control plane's user API. */
export class Api {
  readonly #endpoint: Endpoint;
  readonly #signal: AbortSignal;
  readonly #onProgress: ((text: string) => void) | undefined;
  readonly #releaseCheck: ReleaseCheck;
  #cluster: string | null;

  constructor(
    { url, secret, ca, cluster }: Context,
    signal: AbortSignal,
    onProgress?: (text: string) => void,
    releaseCheck = new ReleaseCheck(),
  ) {
    this.#releaseCheck = releaseCheck;
    this.#onProgress = onProgress;
    this.#endpoint = { kind: "http", url, secret, ca };
    this.#cluster = cluster;
    this.#signal = signal;
  }

  /** The named cluster, or the only one. */
  async cluster(): Promise<string> {
    if (this.#cluster !== null) return this.#cluster;
    const { clusters, next } = await this.call(clusterApi.list, { query: { limit: NAMED_MAX } });
    const [first, second] = clusters;
    if (first === undefined)
      throw new CliError(
        EXIT.notFound,
        "no clusters found: run mirrorfarm cluster create, or ask an admin for access",
      );
    if (second !== undefined) {
      const names = clusters.map(({ id }) => id).join(", ");
      throw new CliError(
        EXIT.usage,
        `multiple clusters found: ${names}${next == null ? "" : " and more"}`,
        "select one with --cluster NAME or MIRRORFARM_CLUSTER",
      );
    }
    this.#cluster = first.id;
    return first.id;
  }

  /** Calls a route and validates its response. A POST carries an idempotency key for safe retries. */
  call<R extends JsonRoute>(
    route: R,
    ...rest: [...InputArgument<CliInput<R>>, timeoutMs?: number]
  ): Promise<ResponseOf<R>>;
  async call(route: JsonRoute, input?: object, timeoutMs = REQUEST_MS_MAX): Promise<unknown> {
    const request = this.#jsonRequest(await this.#build(route, input));
    if (!route.isResumable) return this.#receive(route, { ...request, timeoutMs });
    const headers = { ...request.headers, [RESUME_HEADER]: randomBytes(16).toString("hex") };
    for (const startMs = performance.now(); ; await pause(RESUME_PAUSE_MS, this.#signal)) {
      try {
        return await this.#receive(route, { ...request, headers, timeoutMs });
      } catch (error) {
        const waitedMs = performance.now() - startMs;
        if (!(error instanceof InProgress) || waitedMs > RESUME_MS_MAX) throw error;
        this.#onProgress?.(`${error.message} (${Math.round(waitedMs / 1000)} s)`);
      }
    }
  }

  /** Like `call`, for a route whose response is not JSON. */
  async fetch<R extends RouteDeclaration>(route: R, input: CliInput<R>): Promise<HttpResponse> {
    const request = this.#jsonRequest(await this.#build(route, input));
    return this.#exchange({ ...request, timeoutMs: TRANSFER_MS_MAX });
  }

  /** For `mirrorfarm api`, whose request the user writes, so it works with any release. */
  send(method: string, path: string, body: object | undefined): Promise<HttpResponse> {
    return callHttp(this.#endpoint, this.#jsonRequest({ method, path, body }));
  }

  snapshot(): Promise<ClusterSnapshot> {
    return this.call(clusterApi.get);
  }

  module(moduleId: string): Promise<ModuleView> {
    return this.call(moduleApi.get, { m: moduleId });
  }

  command(moduleId: string, body: CommandRequest): Promise<Operation> {
    return this.call(operationApi.start, { m: moduleId, body });
  }

  async upload(
    moduleId: string,
    archive: Uint8Array,
    options: QueryInput<typeof moduleApi.upload>,
  ): Promise<ModuleUploadAnswer> {
    if (archive.length > ARCHIVE_BYTES_MAX) {
      throw new CliError(
        EXIT.usage,
        `module file is too large (${archive.length} bytes, limit ${ARCHIVE_BYTES_MAX}): install large files on the nodes separately`,
      );
    }
    const { pieces, rest } = await this.sendLeadingPieces(archive, PIECE_BYTES_MAX);
    const query = { ...options, pieces: pieces.length > 0 ? pieces.join(",") : undefined };
    return this.#sendBytes(moduleApi.upload, { m: moduleId, query }, rest);
  }

  /** The archive of a version; by default of the newest. */
  async download(m: string, version?: number): Promise<Buffer> {
    const pieces: Buffer[] = [];
    for (let from = 0; from < ARCHIVE_BYTES_MAX; from += PIECE_BYTES_MAX) {
      const { body } = await this.fetch(moduleApi.download, { m, query: { version, from } });
      pieces.push(body);
      if (body.length < PIECE_BYTES_MAX) break;
    }
    return Buffer.concat(pieces);
  }

  /** Uploads the beginning of an archive in pieces, until at most `restBytesMax` are left. */
  async sendLeadingPieces(
    archive: Uint8Array,
    restBytesMax: number,
  ): Promise<{ pieces: string[]; rest: Uint8Array }> {
    const pieces: string[] = [];
    let rest = archive;
    for (; rest.length > restBytesMax; rest = rest.subarray(PIECE_BYTES_MAX)) {
      const piece = rest.subarray(0, PIECE_BYTES_MAX);
      pieces.push((await this.#sendBytes(moduleApi.uploadPiece, {}, piece)).sha256);
    }
    return { pieces, rest };
  }

  async #sendBytes<R extends JsonRoute & { readonly body: readonly string[] }>(
    route: R,
    input: CliInput<R>,
    body: Uint8Array,
  ): Promise<ResponseOf<R>> {
    const { method, path } = await this.#build(route, input);
    const headers = { "content-type": route.body[0] ?? "" };
    const request = { method, path, headers, body, timeoutMs: TRANSFER_MS_MAX };
    return this.#receive(route, request);
  }

  async #receive<R extends JsonRoute>(route: R, request: HttpRequest): Promise<ResponseOf<R>> {
    const { body } = await this.#exchange(request);
    return parseResponse(this.#endpoint, body, responseSchema(route));
  }

  #exchange(request: HttpRequest): Promise<HttpResponse> {
    return this.#releaseCheck.call(this.#endpoint, { ...request, signal: this.#signal });
  }

  async #build(route: RouteDeclaration, input: { readonly c?: string } = {}): Promise<ApiRequest> {
    const c = route.path.includes("/:c") ? (input.c ?? (await this.cluster())) : undefined;
    return buildRequest(route, { ...input, c });
  }

  #jsonRequest({ method, path, body: json }: ApiRequest): HttpRequest {
    const headers = {
      ...(method === "POST" ? { "idempotency-key": randomBytes(16).toString("hex") } : {}),
      ...(json === undefined ? {} : { "content-type": "application/json" }),
    };
    const body = json === undefined ? {} : { body: JSON.stringify(json) };
    return { method, path, headers, timeoutMs: REQUEST_MS_MAX, signal: this.#signal, ...body };
  }
}
