import type { Command } from "commander";
import * as z from "zod/mini";
import { actorText } from "#model/contract/access/actors.ts";
import { grantsText, roleIn, strongestRole } from "#model/contract/access/grants.ts";
import type { AuditEntry, AuditPage, Me } from "#model/contract/access/users.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import { isNestedTooDeeply, JSON_DEPTH_MAX } from "#model/shared/json-depth.ts";
import { findControlPlane } from "../../node-agent/cluster/enrolment/first-contact.ts";
import { Api } from "../shared/api.ts";
import { deleteContext, saveContext } from "../shared/context.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain, timeText } from "../shared/terminal.ts";
import { printResponse } from "./print-response.ts";

const PAGE_MAX = 200;

export function addLoginCommands(program: Command, session: Session): void {
  program
    .command("login <url>")
    .description("save a control plane URL and API key for later commands")
    .option("--ca <fingerprint>", "trust the CA whose fingerprint mirrorfarm server printed")
    .addHelpText("after", LOGIN_HELP)
    .action((url: string, { ca }: { ca?: string }) => login(session, url, ca));
  program
    .command("logout")
    .description("delete the saved credentials (the key stays valid until `key revoke`)")
    .action(() => {
      const wasLoggedIn = deleteContext(session.environment);
      session.terminal.out(wasLoggedIn ? "logged out" : "not logged in");
    });
  program
    .command("whoami")
    .description("show the name and the roles of the credentials in use")
    .action(async () => printIdentity(session, await session.api().call(sessionApi.me)));
  program
    .command("audit")
    .argument("[cluster]", "only this cluster's entries (default: all, or your cluster's)")
    .description("show the audit log, oldest first")
    .option("--limit <count>", "maximum number of entries", "50")
    .action((cluster: string | undefined, options: { limit: string }) =>
      audit(session, cluster, options.limit),
    );
  program
    .command("api <method> <path>")
    .description("send an API request and print the response (routes: GET /openapi.json)")
    .option("--data <json>", "request body, or - for standard input")
    .action((method: string, path: string, { data }: { data?: string }) =>
      callApi(session, method, path, data),
    );
}

const LOGIN_HELP = `
Prompts for the API key, or reads it from standard input. Create a key in the console
(Your account > API keys), or with:
  mirrorfarm key create laptop --role operator --for 90d
Scripts can set MIRRORFARM_URL and MIRRORFARM_SECRET instead of logging in.`;

async function fetchCa(url: URL, fingerprint: string): Promise<string | undefined> {
  const found = await findControlPlane(url.origin, fingerprint.replaceAll(":", "").toLowerCase());
  if (found.ok) return found.value.usesPublicCa ? undefined : found.value.caPem;
  const { kind, message } = found.error;
  throw new CliError(kind === "unreachable" ? EXIT.unreachable : EXIT.notAllowed, message);
}

function printIdentity({ terminal, json }: Session, { name, grants }: Me): void {
  terminal.out(json ? JSON.stringify({ name, grants }) : `${plain(name)}: ${grantsText(grants)}`);
}

async function login(session: Session, text: string, fingerprint?: string): Promise<void> {
  const { terminal, environment } = session;
  const url = URL.parse(text);
  const isLocalhost = url !== null && ["localhost", "127.0.0.1", "[::1]"].includes(url.hostname);
  if (url === null || !(url.protocol === "https:" || (url.protocol === "http:" && isLocalhost))) {
    const message = `invalid control plane URL "${text}": use https://HOST (http:// is allowed only for localhost)`;
    throw new CliError(EXIT.usage, message);
  }
  const ca = fingerprint === undefined ? undefined : await fetchCa(url, fingerprint);
  const secret = terminal.isInteractive
    ? await terminal.ask("API key: ", { isSecret: true })
    : await session.readInput();
  const context = { url: url.origin, secret: secret.trim(), ca, cluster: session.cluster };
  const me = await new Api(context, terminal.signal).call(sessionApi.me);
  const path = saveContext(environment, context);
  printIdentity(session, me);
  terminal.err(`credentials saved to ${path}`);
}

async function audit(
  session: Session,
  cluster: string | undefined,
  limitText: string,
): Promise<void> {
  const limit = Number(limitText);
  if (!Number.isInteger(limit) || limit < 1) {
    throw new CliError(EXIT.usage, `invalid --limit "${limitText}": expected a positive integer`);
  }
  const api = session.api(cluster);
  const { grants } = await api.call(sessionApi.me);
  const isClusterAdmin = strongestRole(grants) === "admin" && roleIn(grants, null) !== "admin";
  const route = cluster !== undefined || isClusterAdmin ? accessApi.clusterAudit : accessApi.audit;
  const found: AuditEntry[] = [];
  let before: number | null = null;
  do {
    const page: AuditPage = await api.call(route, {
      query: { limit: Math.min(PAGE_MAX, limit - found.length), before: before ?? undefined },
    });
    found.push(...page.entries);
    ({ before } = page);
  } while (before !== null && found.length < limit);
  for (const entry of found.reverse()) {
    session.terminal.out(session.json ? JSON.stringify(entry) : entryText(entry, session.isUtc));
  }
}

function entryText(entry: AuditEntry, isUtc: boolean): string {
  const { atMs, address, command, outcome, changes } = entry;
  const actor = actorText(entry.actor, entry.isActorRemoved);
  const suffix = outcome === "done" ? "" : " (outcome unknown)";
  const first = `${timeText(atMs, isUtc)} ${actor} from ${address}: ${command}${suffix}`;
  const rest = changes.map(({ path, before, after }) => {
    const [oldValue, newValue] = [before ?? "(none)", after ?? "(none)"];
    return `    ${path}: ${oldValue} -> ${newValue}`;
  });
  return [first, ...rest].map(plain).join("\n");
}

async function callApi(
  session: Session,
  method: string,
  path: string,
  data: string | undefined,
): Promise<void> {
  const text = data === "-" ? await session.readInput() : data;
  let body: object | undefined;
  try {
    body = text === undefined ? undefined : z.looseObject({}).parse(JSON.parse(text));
  } catch {
    throw new CliError(
      EXIT.usage,
      'invalid --data: expected a JSON object, such as {"name": "value"}',
    );
  }
  if (isNestedTooDeeply(body)) {
    throw new CliError(
      EXIT.usage,
      `--data: JSON is nested more than ${JSON_DEPTH_MAX} levels deep`,
    );
  }
  printResponse(session, await session.api().send(method.toUpperCase(), path, body));
}
