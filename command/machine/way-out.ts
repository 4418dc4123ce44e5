/** Reports how an uninstalled machine runs without Mirrorfarm. */
import { statusApi } from "#model/contract/routes/status.ts";
import {
  AGAIN_TEXT,
  removalEventsQuery,
  UNIT_EVENT_MS_MAX,
  type UninstalledMachine,
  type WayOut,
  wayOut,
} from "#model/machine/standalone/way-out.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";

const POLL_MS = 300;
const LABEL_CHARS = 11;

const render = ({ warnings = [], text, unit, commands, again }: WayOut): string =>
  [
    ...warnings.map((warning) => `warning: ${warning}`),
    text,
    ...[...(unit === undefined ? [] : [{ label: "unit", line: unit }]), ...commands].map(
      ({ label, line }) => `  ${label?.padEnd(LABEL_CHARS) ?? ""}${line}`,
    ),
    ...(again === undefined ? [] : [AGAIN_TEXT, `  ${again}`]),
  ]
    .map((line) => plain(line))
    .join("\n");

export async function wayOutNote(session: Session, machine: UninstalledMachine): Promise<string> {
  const { terminal } = session;
  const { nodes } = await session.api().snapshot();
  const query = removalEventsQuery(machine);
  const endMs = terminal.nowMs() + UNIT_EVENT_MS_MAX;
  for (; ; await pause(POLL_MS, terminal.signal)) {
    const page = query && (await session.api().call(statusApi.events, { query }));
    const found = wayOut(machine, nodes, page?.events ?? []);
    if (!found.isProvisional || terminal.nowMs() >= endMs) return render(found);
  }
}
