/** The time zone of the backup commands. */
import { UTC, type Zone, zonedText } from "#model/backup/typed-time.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { LOCAL_ZONE } from "../shared/terminal.ts";

function isKnown(timeZone: string): boolean {
  try {
    const resolved = (options: { timeZone?: string }): string =>
      new Intl.DateTimeFormat("en", options).resolvedOptions().timeZone;
    return resolved({ timeZone }) === resolved({});
  } catch {
    return false;
  }
}

/** Node silently takes UTC or a fixed offset for a `TZ` that it cannot read, such as a rule or a path. */
export function zoneOf(isUtc: boolean): Zone {
  const given = process.env["TZ"];
  if (isUtc || given === "") return UTC;
  if (given === undefined) return LOCAL_ZONE;
  const [, hours] = /^[A-Z]{3,}([+-]?\d\d?)$/.exec(given) ?? [];
  if (hours !== undefined) return () => 0 - 60 * Number(hours);
  const name = given.replace(/^:/, "").replace(/^(.*\/zoneinfo\/)?(posix\/)?/, "");
  if (name === "/etc/localtime") delete process.env["TZ"];
  else process.env["TZ"] = name;
  if (name === "/etc/localtime" || isKnown(name)) return LOCAL_ZONE;
  process.env["TZ"] = given;
  throw new CliError(
    EXIT.usage,
    `cannot read the time zone TZ=${given}`,
    "set TZ to a name such as Europe/Berlin, or add --utc",
  );
}

export const backupTimeText = (atMs: number, { isUtc }: { readonly isUtc: boolean }): string =>
  zonedText(atMs, zoneOf(isUtc));
