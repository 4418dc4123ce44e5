import { type Command, InvalidArgumentError } from "commander";
import type * as z from "zod/mini";
import { type Grants, grantsText, parseGrants } from "#model/contract/access/grants.ts";
import type { ProviderSettings, ProviderView } from "#model/contract/access/users.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { readSafely } from "../../node-agent/cluster/operator-files.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain, table } from "../shared/terminal.ts";

interface SetOptions {
  readonly clientId: string;
  readonly clientSecret?: string;
  readonly name?: string;
  readonly scope?: string;
  readonly groupsClaim?: string;
  readonly group: Readonly<Record<string, Grants>>;
}

/** Parses `dba:prod=operator` at its last colon, because a group name may contain colons. */
function groupOption(text: string, before: Readonly<Record<string, Grants>>) {
  const at = text.lastIndexOf(":");
  const grants = at < 1 ? null : parseGrants(text.slice(at + 1));
  if (grants === null) {
    throw new InvalidArgumentError(
      "Expected GROUP:ROLE, such as platform:admin or dba:prod=operator.",
    );
  }
  return { ...before, [text.slice(0, at)]: grants };
}

export function addProviderCommands(program: Command, session: Session): void {
  const { terminal } = session;
  const show = (view: z.infer<typeof ProviderView>): void =>
    terminal.out(session.json ? JSON.stringify(view) : textOf(view));
  const provider = program
    .command("provider")
    .description("configure single sign-on (OpenID Connect)");
  provider
    .command("set <issuer>")
    .description("set or replace the identity provider and its group-to-role mappings")
    .requiredOption("--client-id <id>", "client ID registered with the provider")
    .option(
      "--client-secret <file>",
      "file with the client secret, or - for standard input (default: keep the current secret)",
    )
    .option("--name <name>", "label of the sign-in button (default: the issuer's host name)")
    .option("--group <group:role>", "map a group to a role (repeatable)", groupOption, {})
    .option("--groups-claim <claim>", "token claim that lists a user's groups (default: groups)")
    .option("--scope <scope>", "scopes to request (default: openid profile email)")
    .action(async (issuer: string, options: SetOptions) => {
      const settings = await settingsOf(session, issuer, options);
      show(await session.api().call(accessApi.setProvider, { body: settings }));
    });
  provider
    .command("show")
    .description("show the identity provider and its group-to-role mappings")
    .action(async () => {
      const { provider: found } = await session.api().call(accessApi.getProvider);
      if (found !== null) return show(found);
      if (session.json) return terminal.out("null");
      terminal.err("no identity provider is configured");
    });
  provider
    .command("remove")
    .description("remove the identity provider and disable single sign-on")
    .action(async () => {
      await session.api().call(accessApi.removeProvider);
      terminal.out(session.json ? JSON.stringify({ removed: true }) : "identity provider removed");
    });
}

function textOf({ name, issuer, clientId, groups }: z.infer<typeof ProviderView>): string {
  const rows = Object.entries(groups).map(([group, grants]) => [plain(group), grantsText(grants)]);
  const permissions =
    rows.length === 0
      ? "no groups are mapped to roles, so no user can sign in: set the provider again with --group GROUP:ROLE"
      : table(["GROUP", "ROLE"], rows);
  return `${plain(name)}: ${issuer}, client ID ${plain(clientId)}\n${permissions}`;
}

async function settingsOf(
  session: Session,
  issuer: string,
  options: SetOptions,
): Promise<ProviderSettings> {
  if (!URL.canParse(issuer)) {
    throw new CliError(
      EXIT.usage,
      `invalid issuer URL "${issuer}"`,
      "use the https:// issuer URL from the provider's discovery document",
    );
  }
  const { clientId, clientSecret: file, name = new URL(issuer).host, group: groups } = options;
  const { scope, groupsClaim } = options;
  return {
    name,
    issuer,
    clientId,
    groups,
    ...(file === undefined ? {} : { clientSecret: await readSecret(session, file) }),
    ...(scope === undefined ? {} : { scope }),
    ...(groupsClaim === undefined ? {} : { groupsClaim }),
  };
}

async function readSecret(session: Session, file: string): Promise<string> {
  try {
    const text = file === "-" ? await session.readInput() : String(await readSafely(file));
    if (text.trim() !== "") return text.trim();
  } catch (cause) {
    throw new CliError(EXIT.usage, `--client-secret ${file}: ${String(cause)}`);
  }
  throw new CliError(
    EXIT.usage,
    `--client-secret ${file} is empty: supply the secret issued by the provider`,
  );
}
