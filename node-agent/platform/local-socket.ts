/** The agent's socket. If the state disk is full or read-only, it is created in /run instead. */
import { createHash } from "node:crypto";
import { chmodSync, existsSync, mkdirSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { join, resolve } from "node:path";

const RUN_DIRECTORY = "/run/mirrorfarm-sockets";
const RETRY_MS = 2_000;
const DISK_ERRORS = ["ENOSPC", "EDQUOT", "EROFS", "EIO", "EADDRINUSE"];

export const fallbackPath = (path: string): string =>
  join(RUN_DIRECTORY, createHash("sha256").update(resolve(path)).digest("hex").slice(0, 16));

/** The path that a client connects to. */
export const findSocket = (path: string): string =>
  existsSync(fallbackPath(path)) ? fallbackPath(path) : path;

/** Replaces the socket of a dead process. Closing the server removes the socket. */
export function listenOnSocket(
  server: Server,
  path: string,
  onError: (error: Error) => void,
): void {
  const fallback = fallbackPath(path);
  removeSocket(fallback);
  let usesFallback = false;
  server.on("listening", () => restrict(path));
  server.on("error", (error: NodeJS.ErrnoException) => {
    if (usesFallback || !DISK_ERRORS.includes(error.code ?? "")) return onError(error);
    usesFallback = true;
    try {
      mkdirSync(RUN_DIRECTORY, { recursive: true, mode: 0o700 });
    } catch {
      return onError(error);
    }
    server.listen(fallback);
    forwardWhenWritable(server, path);
  });
  removeSocket(path);
  server.listen(path);
}

/** The package hook knows only the regular path. */
function forwardWhenWritable(server: Server, path: string): void {
  const regular = createServer((socket) => server.emit("connection", socket)).unref();
  const timer = setInterval(() => {
    removeSocket(path);
    regular.listen(path);
  }, RETRY_MS).unref();
  regular.on("error", () => undefined);
  regular.on("listening", () => {
    clearInterval(timer);
    restrict(path);
    removeSocket(fallbackPath(path));
  });
  server.on("close", () => {
    clearInterval(timer);
    regular.close();
  });
}

function restrict(path: string): void {
  try {
    chmodSync(path, 0o600);
  } catch {
    // The socket is in /run, in a directory that only root can enter.
  }
}

function removeSocket(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch {
    // The disk is read-only, so listening there fails with EADDRINUSE.
  }
}
