import type { Command } from "commander";
import * as z from "zod/mini";
import { grantsText } from "#model/contract/grants.ts";
import { type AuditEntry, AuditPage, Me } from "#model/contract/people.ts";
import { isNestedTooDeeply, JSON_DEPTH_MAX } from "#model/shared/json-depth.ts";
import { Api } from "./api.ts";
import { forgetContext, keepContext } from "./context.ts";
import { CommandEnd, EXIT } from "./exit.ts";
import type { Session } from "./program.ts";
import { plain, timeText } from "./terminal.ts";

const PAGE_MAX = 200;

/** `login`, `logout`, `audit` and `api`. */
export function addAccountCommands(program: Command, session: Session): void {
  program
    .command("login <url>")
    .description("keep a control plane's address and a key of yours for later commands")
    .addHelpText("after", LOGIN_HELP)
    .action((url: string) => login(session, url));
  program
    .command("logout")
    .description("forget them here; `key revoke` makes the key worthless everywhere")
    .action(() => {
      const isKnown = forgetContext(session.environment);
      session.terminal.out(isKnown ? "forgotten" : "there was nothing to forget");
    });
  program
    .command("audit")
    .description("who changed what, newest last")
    .option("--limit <count>", "at most so many", "50")
    .action((options: { limit: string }) => audit(session, options.limit));
  program
    .command("api <method> <path>")
    .description("any request of the API (GET /openapi.json lists them); prints its JSON")
    .option("--data <json>", "the body; - reads it from standard input")
    .action((method: string, path: string, { data }: { data?: string }) =>
      callApi(session, method, path, data),
    );
}

const LOGIN_HELP = `
The key is asked for, or read from standard input. Make one in the console (your name, Keys), or with
  mirrorfarm key create laptop --role operator --for 90d
Programs need no login: they set MIRRORFARM_URL and MIRRORFARM_SECRET.`;

async function login(session: Session, text: string): Promise<void> {
  const { terminal, environment } = session;
  const url = URL.parse(text);
  const isHere = url !== null && ["localhost", "127.0.0.1", "[::1]"].includes(url.hostname);
  if (url === null || !(url.protocol === "https:" || (url.protocol === "http:" && isHere))) {
    const message = `${text}: want https://…, so that nobody on the way reads the key`;
    throw new CommandEnd(EXIT.usage, message);
  }
  const secret = terminal.isInteractive
    ? await terminal.ask("Key: ", { isSecret: true })
    : await session.readInput();
  const context = { url: url.origin, secret: secret.trim(), cluster: session.cluster };
  const me = await new Api(context, terminal.signal).call("GET", "/v1/me", undefined, Me);
  const path = keepContext(environment, context);
  terminal.out(
    session.json
      ? JSON.stringify({ name: me.name, grants: me.grants })
      : `${plain(me.name)}: ${grantsText(me.grants)}`,
  );
  terminal.err(`kept in ${path}`);
}

async function audit(session: Session, limitText: string): Promise<void> {
  const limit = Number(limitText);
  if (!Number.isInteger(limit) || limit < 1) {
    throw new CommandEnd(EXIT.usage, `--limit ${limitText}: want a number`);
  }
  const found: AuditEntry[] = [];
  let before: number | null = null;
  do {
    const query = new URLSearchParams({ limit: `${Math.min(PAGE_MAX, limit - found.length)}` });
    if (before !== null) query.set("before", `${before}`);
    const page: AuditPage = await session
      .api()
      .call("GET", `/v1/audit?${query}`, undefined, AuditPage);
    found.push(...page.entries);
    ({ before } = page);
  } while (before !== null && found.length < limit);
  for (const entry of found.reverse()) {
    session.terminal.out(session.json ? JSON.stringify(entry) : entryText(entry, session.isUtc));
  }
}

function entryText(entry: AuditEntry, isUtc: boolean): string {
  const { atMs, actor, address, command, outcome, changes } = entry;
  const doubt = outcome === "done" ? "" : " (nobody can tell whether it was done)";
  const first = `${timeText(atMs, isUtc)} ${actor} from ${address}: ${command}${doubt}`;
  const rest = changes.map(({ path, before, after }) => {
    const [was, is] = [before ?? "nothing", after ?? "nothing"];
    return `    ${path}: ${was} -> ${is}`;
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
    throw new CommandEnd(EXIT.usage, "--data: want a JSON object");
  }
  if (isNestedTooDeeply(body)) {
    throw new CommandEnd(
      EXIT.usage,
      `--data: JSON is nested more than ${JSON_DEPTH_MAX} levels deep`,
    );
  }
  const answer = await session.api().call(method.toUpperCase(), path, body, z.unknown());
  session.terminal.out(JSON.stringify(answer, null, session.json ? 0 : 2));
}
