import { existsSync, readFileSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { basename, dirname, join } from "node:path";
import * as z from "zod/mini";
import {
  SERVER_CONTEXT_FILE,
  SYSTEM_SERVER_STATE,
  USER_SERVER_STATE,
} from "#model/contract/local-server.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { inDirectory, replaceFile } from "../../node-agent/cluster/operator-files.ts";
import { CliError, EXIT } from "./exit.ts";

export type Context = {
  readonly url: string;
  readonly secret: string;
  /** The pinned cluster CA, PEM; absent: the public CAs. */
  readonly ca?: string | undefined;
  /** Null selects the only cluster. */
  readonly cluster: string | null;
};

export type Environment = Readonly<Record<string, string | undefined>>;

const ContextFile = z.object({
  url: z.string(),
  secret: z.string(),
  ca: z.optional(z.string()),
  cluster: z.optional(z.string()),
});

export const contextPath = (environment: Environment): string =>
  join(
    environment["XDG_CONFIG_HOME"] ?? join(environment["HOME"] ?? homedir(), ".config"),
    "mirrorfarm",
    "context.json",
  );

/**
 * From `MIRRORFARM_URL` and `MIRRORFARM_SECRET`, or the context file. The URL may be the one that
 * the control plane printed, with its secret inside.
 */
export function readContext(environment: Environment, cluster: string | null): Context {
  const clusterId = cluster ?? environment["MIRRORFARM_CLUSTER"] ?? null;
  const url = environment["MIRRORFARM_URL"];
  if (url === undefined) return fromFile(findContextFile(environment), clusterId);
  const parsed = URL.parse(url);
  if (parsed === null || !/^https?:$/.test(parsed.protocol)) {
    throw new CliError(EXIT.usage, "invalid MIRRORFARM_URL: expected an http:// or https:// URL");
  }
  const secret = environment["MIRRORFARM_SECRET"] ?? parsed.searchParams.get("secret");
  if (secret === null) {
    throw new CliError(EXIT.notAllowed, "not signed in", "set MIRRORFARM_SECRET to an API key");
  }
  return { url: parsed.origin, secret: secret.trim(), cluster: clusterId };
}

export const hasContext = (environment: Environment): boolean =>
  environment["MIRRORFARM_URL"] !== undefined || existsSync(findContextFile(environment));

/** Saves the login in a file that only its owner can read, and returns the path. */
export function saveContext(
  environment: Environment,
  { url, secret, ca, cluster }: Context,
): string {
  const path = contextPath(environment);
  const text = JSON.stringify({ url, secret, ca, ...(cluster === null ? {} : { cluster }) });
  // Under `sudo -E`, the home directory is another account's.
  inDirectory(dirname(path), { mkdir: 0o700 }, (held) => {
    replaceFile(held + basename(path), text, { mode: 0o600 });
  });
  return path;
}

/** Returns false if no login was saved. */
export function deleteContext(environment: Environment): boolean {
  const path = contextPath(environment);
  const existed = existsSync(path);
  if (existed) inDirectory(dirname(path), {}, (held) => rmSync(held + basename(path)));
  return existed;
}

/** The saved login, or else the credentials of a server on this machine. */
function findContextFile(environment: Environment): string {
  const saved = contextPath(environment);
  const servers = [join(environment["HOME"] ?? homedir(), USER_SERVER_STATE), SYSTEM_SERVER_STATE];
  return (
    [saved, ...servers.map((state) => join(state, SERVER_CONTEXT_FILE))].find(existsSync) ?? saved
  );
}

function fromFile(path: string, cluster: string | null): Context {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch {
    const remedy =
      "run mirrorfarm login URL, or set MIRRORFARM_URL and MIRRORFARM_SECRET; on the server itself, use sudo; on a node, status, doctor and logs take --local; to create one in AWS, run mirrorfarm deploy";
    throw new CliError(EXIT.notAllowed, "no control plane is configured", remedy);
  }
  const context = ContextFile.safeParse(parseJson(text));
  if (!context.success) {
    throw new CliError(
      EXIT.usage,
      `invalid credentials file ${path}: expected {"url": …, "secret": …, "cluster": …}; run mirrorfarm login URL to recreate it`,
    );
  }
  const { url, secret, ca } = context.data;
  return { url, secret, ca, cluster: cluster ?? context.data.cluster ?? null };
}
