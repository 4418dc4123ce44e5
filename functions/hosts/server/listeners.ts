import { once } from "node:events";
import { createServer as createHttp, type Server } from "node:http";
import { createServer as createHttps, type Server as TlsServer } from "node:https";
import { isIP } from "node:net";
import { createSecureContext, type SecureContext } from "node:tls";
import { getConnInfo } from "@hono/node-server/conninfo";
import type { Context, Hono } from "hono";
import { CONTROL_PLANE_DNS_NAME } from "#model/contract/access/enrolment.ts";
import type { Logger, Timer, Timers } from "../../state/ports.ts";
import { admitRequests } from "./admission.ts";
import type { CertificateSource } from "./certificates.ts";
import type { Connections } from "./connections.ts";

/** Protects both listeners against slow and oversized requests. */
const LIMITS = {
  requestTimeout: 30_000,
  headersTimeout: 10_000,
  keepAliveTimeout: 65_000,
  maxHeaderSize: 16_384,
} as const;
/** Holds a mass failover. Linux caps it at `net.core.somaxconn`. */
const BACKLOG = 4_096;
const CERTIFICATE_CHECK_MS = 5_000;

/**
 * The client's address. The last `X-Forwarded-For` entry is trusted only from a proxy on loopback,
 * because other clients could forge it.
 */
export function addressOf(c: Context): string {
  const address = getConnInfo(c).remote.address ?? "";
  const isProxy = /^(?:127\.|::1$|::ffff:127\.)/.test(address);
  const forwarded = c.req.header("x-forwarded-for")?.split(",").at(-1)?.trim() ?? "";
  return isProxy && isIP(forwarded) !== 0 ? forwarded : address;
}

export interface Listener {
  readonly host: string;
  readonly port: number;
  close(): Promise<void>;
}
export interface HostPort {
  readonly host: string;
  readonly port: number;
  /** Falls back to a free port if this one is in use. Set for default ports. */
  readonly mayUseOtherPort?: boolean;
}

/** Parses `HOST:PORT`, with an IPv6 address in brackets. */
export function parseHostPort(text: string): HostPort {
  const [, bracketed, plain, port] =
    /^(?:\[([0-9a-f:]+)\]|([^:]*)):([0-9]{1,5})$/i.exec(text) ?? [];
  const host = bracketed ?? plain ?? "";
  if (host === "" || Number(port) > 65_535)
    throw new Error(`invalid listen address "${text}": expected HOST:PORT`);
  return { host, port: Number(port) };
}

export const hostPortText = ({ host, port }: HostPort): string =>
  host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;

export async function listenHttp(
  app: Pick<Hono, "fetch">,
  endpoint: HostPort,
  connections: Connections,
): Promise<Listener> {
  const server = createHttp(LIMITS);
  admitRequests(server, app, connections);
  return open(server, endpoint);
}

/** Reloads the certificate without interrupting connections. */
export async function listenHttps(
  app: Pick<Hono, "fetch">,
  endpoint: HostPort,
  deps: {
    /** From the cluster CA. Clients that pin the CA ask for it by name. */
    readonly issued: CertificateSource;
    /** For all other clients. */
    readonly presented: CertificateSource;
    readonly connections: Connections;
    readonly timers: Timers;
    readonly logger: Logger;
  },
): Promise<Listener> {
  let pinned = createSecureContext(await deps.issued());
  let presented = await deps.presented();
  const serverOptions = {
    ...LIMITS,
    ...presented,
    handshakeTimeout: LIMITS.requestTimeout,
    minVersion: "TLSv1.3" as const,
    SNICallback: (name: string, done: (error: null, context?: SecureContext) => void) =>
      done(null, name === CONTROL_PLANE_DNS_NAME ? pinned : undefined),
  };
  const server = createHttps(serverOptions);
  admitRequests(server, app, deps.connections);
  let timer: Timer | null = null;
  let loggedError = "";
  const logOnce = (error: unknown): void => {
    const text = `keeping the current TLS certificate: ${String(error)}`;
    if (text !== loggedError) deps.logger.log("E", text);
    loggedError = text;
  };
  const renewIfDue = async () => {
    pinned = createSecureContext(await deps.issued());
    const current = await deps.presented();
    loggedError = "";
    if (current.cert === presented.cert) return;
    presented = current;
    server.setSecureContext({ ...serverOptions, ...current });
    deps.logger.log("I", `loaded a new TLS certificate for ${hostPortText(listener)}`);
  };
  const renewLater = () => {
    if (!server.listening) return;
    timer = deps.timers.after(CERTIFICATE_CHECK_MS, () => {
      renewIfDue().catch(logOnce).finally(renewLater);
    });
  };
  const listener = await open(server, endpoint);
  renewLater();
  return {
    ...listener,
    close() {
      timer?.cancel();
      return listener.close();
    },
  };
}

async function open(server: Server | TlsServer, endpoint: HostPort): Promise<Listener> {
  try {
    await once(server.listen(endpoint.port, endpoint.host, BACKLOG), "listening");
  } catch (error) {
    const code = error instanceof Error && "code" in error ? error.code : error;
    if (code === "EADDRINUSE" && endpoint.mayUseOtherPort)
      return open(server, { host: endpoint.host, port: 0 });
    throw new Error(
      `cannot listen on ${hostPortText(endpoint)} (${code}): stop the program that uses it, or change --listen or --agent-listen`,
    );
  }
  const bound = server.address();
  const port = typeof bound === "object" && bound !== null ? bound.port : endpoint.port;
  return {
    host: endpoint.host,
    port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeIdleConnections();
        // Give responses in progress a short grace period.
        setTimeout(() => server.closeAllConnections(), 500).unref();
      }),
  };
}
