import type { Command } from "commander";
import { actorText } from "#model/contract/access/actors.ts";
import { certificateStatus } from "#model/contract/access/credentials.ts";
import { nodeApi } from "#model/contract/routes/node.ts";
import { assert } from "#model/shared/assert.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain, table, timeText } from "../shared/terminal.ts";

/** Adds `token ls`, `token revoke` and `cert ls`. The `token` command must already exist. */
export function addCredentialCommands(program: Command, session: Session): void {
  const token = program.commands.find((command) => command.name() === "token");
  assert(token !== undefined, "the token command is missing");
  token
    .command("ls")
    .description("list unused join tokens")
    .action(() => listTokens(session));
  token
    .command("revoke <id>")
    .description("revoke an unused join token")
    .action(async (id: string) => {
      // A token in the URL path would be written to the control plane's log.
      if (id.startsWith("mft1.")) {
        throw new CliError(
          EXIT.usage,
          "give the token's id, not the token",
          "see mirrorfarm token ls",
        );
      }
      await session.api().call(nodeApi.revokeToken, { id });
      session.terminal.out(session.json ? "{}" : `${plain(id)} revoked`);
    });
  program
    .command("cert")
    .description("show certificates (revoke one with `node revoke`)")
    .command("ls")
    .description("list the CA and node certificates with their expiry")
    .action(() => listCertificates(session));
}

async function listTokens(session: Session): Promise<void> {
  const list = await session.api().call(nodeApi.listTokens);
  if (session.json) return session.terminal.out(JSON.stringify(list));
  const rows = list.tokens.map(({ id, node, createdBy, isActorRemoved, expiresAtMs }) => [
    id,
    node,
    plain(actorText(createdBy, isActorRemoved)),
    timeText(expiresAtMs, session.isUtc),
  ]);
  const header = ["ID", "NODE", "CREATED BY", "EXPIRES"];
  session.terminal.out(rows.length === 0 ? "no unused join tokens" : table(header, rows));
}

async function listCertificates(session: Session): Promise<void> {
  const { terminal } = session;
  const list = await session.api().call(nodeApi.listCertificates);
  if (session.json) return terminal.out(JSON.stringify(list));
  const row = (name: string, expiresAtMs: number, sha256: string): string[] => [
    name,
    certificateStatus(expiresAtMs, terminal.nowMs()),
    timeText(expiresAtMs, session.isUtc),
    sha256,
  ];
  const rows = [
    row("(CA)", list.authority.expiresAtMs, list.authority.fingerprint),
    ...list.certificates.map(({ node, expiresAtMs, keySha256 }) =>
      row(node, expiresAtMs, keySha256),
    ),
  ];
  terminal.out(table(["NAME", "STATUS", "EXPIRES", "SHA-256"], rows));
}
