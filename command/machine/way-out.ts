/** Reports how an uninstalled machine runs without Mirrorfarm. */
import { statusApi } from "#model/contract/routes/status.ts";
import { standaloneOf } from "#model/machine/standalone/standalone-unit.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";

const POLL_MS = 300;
/** A node's events can follow the report that no longer lists the module. */
const EVENT_MS_MAX = 5_000;

export type Uninstalled = {
  readonly moduleId: string;
  readonly primary: string;
  readonly image: string;
  /** The last event before the uninstall. Null if the module's template leaves no unit. */
  readonly lastSeq: number | null;
  /** A node refuses the module while the unit of an earlier uninstall is enabled there. */
  readonly wasInstalled: boolean;
};

const bootNote = (image: string): string =>
  `To boot the machine without Mirrorfarm, on the node's own network, run there:
  mount -o loop ${plain(shellWord(image))} /mnt && (SYSTEMD_NSPAWN_TMPFS_TMP=0 systemd-nspawn -bD /mnt --timezone=off --resolv-conf=copy-host; umount /mnt)`;

function unitNote(moduleId: string, introduction: string): string {
  const { unit, unitPath, folder } = standaloneOf(moduleId);
  return `${introduction}
  unit       ${unitPath}, with its files in ${folder}
  start now  systemctl start ${unit}
  disable    systemctl disable --now ${unit}`;
}

/** Only the node knows whether it has left a unit. */
export async function wayOutNote(session: Session, machine: Uninstalled): Promise<string> {
  const { moduleId, primary, image, lastSeq: after } = machine;
  const { terminal } = session;
  if (!machine.wasInstalled)
    return `${primary} had not installed ${moduleId}, so its disk and any unit of an earlier uninstall are unchanged.`;
  if (after === null) return bootNote(image);
  const { nodes } = await session.api().snapshot();
  if (nodes.some(({ id, modules }) => id === primary && modules?.includes(moduleId)))
    return unitNote(
      moduleId,
      `Once ${primary} has uninstalled ${moduleId}, it enables a unit that starts the machine at each boot. Keep Mirrorfarm there until then.`,
    );
  const query = { after, module: moduleId, kind: "configurationRemoved" };
  for (const endMs = terminal.nowMs() + EVENT_MS_MAX; ; await pause(POLL_MS, terminal.signal)) {
    const { events } = await session.api().call(statusApi.events, { query });
    const { nodeId, data } = events.find((event) => event.data?.["unit"] !== undefined) ?? {};
    if (data?.["isKept"] === true)
      return unitNote(moduleId, `${nodeId} keeps the unit of the earlier uninstall, unchanged.`);
    if (nodeId !== undefined)
      return unitNote(
        moduleId,
        `The machine is stopped. From now on, ${nodeId} starts it at each boot, without Mirrorfarm.`,
      );
    if (terminal.nowMs() < endMs) continue;
    const errors = events.filter(({ severity }) => severity === "E");
    return [
      ...errors.map(({ text }) => `warning: ${plain(text)}`),
      `${primary} has left no unit. ${bootNote(image)}`,
    ].join("\n");
  }
}
