import { mkdtempSync, rmSync } from "node:fs";
import { request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TokenAnswer } from "#model/contract/access/enrolment.ts";
import type { Grants } from "#model/contract/access/grants.ts";
import { KeyWithSecret } from "#model/contract/access/users.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { type FirstCluster, type Served, type ServeOptions, serve } from "../hosts/server/serve.ts";

/** A loopback request that takes this long is considered hung. */
const CALL_MS_MAX = 10_000;

export interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly bytes: Uint8Array;
  readonly text: string;
  /** Null if the body is not JSON. */
  readonly json: unknown;
}
export interface CallOptions {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
  /** The CA certificate to trust for HTTPS. */
  readonly ca?: string;
}

/** Unlike `fetch`, sends Host, Origin and all other headers exactly as given. */
export function call(method: string, url: string, options: CallOptions = {}): Promise<Answer> {
  const { headers = {}, body, ca } = options;
  const send = url.startsWith("https:") ? httpsRequest : httpRequest;
  return new Promise((resolve, reject) => {
    const request = send(
      url,
      {
        method,
        headers: { ...headers, connection: "close" },
        timeout: CALL_MS_MAX,
        ...(ca === undefined ? {} : { ca }),
      },
      (response) => {
        const chunks: Buffer[] = [];
        response.on("data", (chunk) => chunks.push(chunk));
        response.on("error", reject);
        response.on("end", () => {
          const bytes = Buffer.concat(chunks);
          const text = bytes.toString("utf8");
          const { statusCode: status = 0, headers: responseHeaders } = response;
          resolve({ status, headers: responseHeaders, bytes, text, json: parseJson(text) });
        });
      },
    );
    request.on("timeout", () => request.destroy(new Error(`${method} ${url} hung`)));
    request.on("error", reject);
    if (body === undefined) request.end();
    else request.end(body);
  });
}

const TWO_NODES: FirstCluster = {
  id: "prod",
  nodes: [
    { id: "node1", addresses: { default: "127.0.0.11" } },
    { id: "node2", addresses: { default: "127.0.0.12" } },
  ],
  addressDriver: "arp",
  timers: "default",
};

export class TestServer {
  readonly folder: string;
  readonly #options: ServeOptions;
  #served: Served;

  private constructor(folder: string, options: ServeOptions, served: Served) {
    this.folder = folder;
    this.#options = options;
    this.#served = served;
  }

  static async start(options: Partial<ServeOptions> = {}): Promise<TestServer> {
    const folder = mkdtempSync(join(tmpdir(), "control-plane-"));
    const full: ServeOptions = {
      stateFolder: join(folder, "state"),
      operators: { host: "127.0.0.1", port: 0 },
      agents: { host: "127.0.0.1", port: 0 },
      names: [],
      consoleFolder: join(folder, "console"),
      proxy: null,
      scripts: new Map(),
      allowLoopback: false,
      version: "0.0.0-test",
      passwordCost: { cost: 1024, blockSize: 8, parallelization: 1 },
      cluster: TWO_NODES,
      ...options,
    };
    return new TestServer(folder, full, await serve(full));
  }

  get served(): Served {
    return this.#served;
  }
  get secret(): string {
    return new URL(this.#served.url).searchParams.get("secret") ?? "";
  }

  /** Keeps the state and the operator port, so that clients can reconnect. */
  async restart(): Promise<void> {
    const port = Number(new URL(this.#served.apiUrl).port);
    await this.#served.close();
    this.#served = await serve({ ...this.#options, operators: { host: "127.0.0.1", port } });
  }

  /** Points the CLI at this server, as its administrator. */
  get environment(): Record<string, string> {
    return { MIRRORFARM_URL: this.served.apiUrl, MIRRORFARM_SECRET: this.secret };
  }

  /** Sends a JSON request with the machine secret, which has the admin role. */
  admin(method: string, path: string, body?: object): Promise<Answer> {
    return this.asUser(this.secret, method, path, body);
  }

  async key(name: string, grants: Grants): Promise<string> {
    const created = await this.admin("POST", "/v1/keys", { name, grants, expiresInMs: 3_600_000 });
    return KeyWithSecret.parse(created.json).secret;
  }

  async token(node: string, clusterId = "prod"): Promise<string> {
    const created = await this.admin("POST", `/v1/clusters/${clusterId}/tokens`, { node });
    return TokenAnswer.parse(created.json).token;
  }

  asUser(secret: string, method: string, path: string, body?: object): Promise<Answer> {
    return call(method, `${this.#served.apiUrl}${path}`, {
      headers: {
        authorization: `Bearer ${secret}`,
        "idempotency-key": "test-key",
        ...(body === undefined ? {} : { "content-type": "application/json" }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
  }

  async stop(): Promise<void> {
    await this.#served.close();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
