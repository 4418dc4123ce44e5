/** Revokes a key or removes a user, and names the keys and users that it leaves behind. */
import { grantsText } from "#model/contract/access/grants.ts";
import type { Descendants, KeyView } from "#model/contract/access/users.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";

export type RevokeOptions = { readonly cascade?: boolean; readonly dryRun?: boolean };

const keyLine = ({ id, madeBy, name, grants }: KeyView): string =>
  `${id}  ${madeBy}/${name}  ${grantsText(grants)}`;

const section = (title: string, items: readonly string[], ...remedy: string[]): string[] =>
  items.length === 0 ? [] : [title, ...items.map((item) => `  ${plain(item)}`), ...remedy];

const REVOKE_ONE = "To revoke one, run: mirrorfarm key revoke ID --cascade";

function descendantLines(
  origin: string,
  { keys, users, possibleKeys }: Descendants,
  keyRemedy: string,
): string[] {
  return [
    ...section(
      `These keys were created through ${origin}, and still work:`,
      keys.map(keyLine),
      keyRemedy,
    ),
    ...section(
      `These users got a password through ${origin}, and can still sign in:`,
      users.map(({ name, grants }) => `${name}  ${grantsText(grants)}`),
      "To remove one, run: mirrorfarm user remove NAME",
    ),
    ...section(
      `These keys have no recorded creator, could come from ${origin}, and still work:`,
      possibleKeys.map(keyLine),
      REVOKE_ONE,
    ),
  ];
}

export async function revokeKey(
  session: Session,
  id: string,
  options: RevokeOptions,
): Promise<void> {
  const { terminal, json } = session;
  const linesOf = (found: Descendants): string[] =>
    descendantLines(
      "this key",
      found,
      `To revoke them, run: mirrorfarm key revoke ${id} --cascade`,
    );
  if (options.dryRun) {
    const found = await session.api().call(accessApi.keyDescendants, { id });
    const text = linesOf(found).join("\n") || `API key ${id} has left no keys or users`;
    return terminal.out(json ? JSON.stringify(found) : text);
  }
  const query = { cascade: options.cascade ? "true" : undefined } as const;
  const response = await session.api().call(accessApi.revokeKey, { id, query });
  const { alsoRevoked, remaining } = response;
  const lines = [
    `API key ${id} revoked`,
    ...section("Also revoked:", alsoRevoked.map(keyLine)),
    ...linesOf(remaining),
  ];
  terminal.out(json ? JSON.stringify({ revoked: id, ...response }) : lines.join("\n"));
  if (options.cascade && remaining.keys.length > 0)
    throw new CliError(EXIT.failed, "new keys are still being created", "repeat the command");
}

export async function removeUser(session: Session, id: string, name: string): Promise<void> {
  const { remaining } = await session.api().call(accessApi.removeUser, { id });
  const lines = [`user ${name} removed`, ...descendantLines(name, remaining, REVOKE_ONE)];
  session.terminal.out(
    session.json ? JSON.stringify({ removed: name, remaining }) : lines.join("\n"),
  );
}
