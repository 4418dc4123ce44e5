/** Gives the units that a sync has added the states that they have on the other node. */

import { mkdir, rm, rmdir } from "node:fs/promises";
import type { Manifest } from "#model/units/standby/manifest.ts";
import { permitPath } from "../../../modules/processes/unit-list.ts";
import { RetiredUnits } from "../../../modules/retirement/retired-units.ts";
import { replaceFile } from "../../../platform/files/replace-file.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";
import { linesOf } from "../../system/tools.ts";
import { listEnabledUnits, listUnitFiles } from "./unit-files.ts";

const LIST_ACTIVE = ["list-units", "--state=active", "--plain", "--no-legend", "--full"];

export const listActiveUnits = async (): Promise<string[]> =>
  linesOf(await systemctl.output(LIST_ACTIVE)).map((line) => line.trim().split(" ")[0] ?? "");

/** Where the module is installed. */
export type Placement = "here" | "elsewhere" | "nowhere";

/**
 * Keeps the application's new units from starting, even through a package's `systemctl enable --now`.
 * The module's scripts adopt or lift the conditions. Without a module, the returned function removes them.
 */
export async function holdNewUnits(
  { enabledUnits }: Manifest,
  before: readonly string[],
  moduleId: string,
  placement: Placement,
): Promise<() => Promise<void>> {
  const [name, isInstalled] = [`mirrorfarm-${moduleId}.conf`, placement === "here"];
  const units = enabledUnits.flatMap(({ unit, isOwn }) =>
    isOwn && !before.includes(unit) ? unit : [],
  );
  if (placement === "elsewhere") {
    const notice = `${moduleId} runs on other nodes. This node has its software, but not its data.`;
    if (units.length > 0) new RetiredUnits().retire(moduleId, units, [], notice);
    return async () => undefined;
  }
  const folders = units.map((unit) => `${isInstalled ? "/etc" : "/run"}/systemd/system/${unit}.d`);
  for (const folder of folders) {
    await mkdir(folder, { recursive: true, mode: 0o755 });
    const condition = `[Unit]\nConditionPathExists=${permitPath(moduleId)}\n`;
    replaceFile(`${folder}/${name}`, condition, {
      mode: 0o644,
      ignoresUmask: true,
      flush: true,
    });
  }
  return async () => {
    for (const folder of isInstalled ? [] : folders) {
      await rm(`${folder}/${name}`, { force: true });
      // It may have other drop-ins by now.
      await rmdir(folder).catch(() => undefined);
    }
  };
}

/** `before` are the units that the node had. The application's own units are never started. */
export async function alignNewUnits(
  { enabledUnits }: Manifest,
  before: readonly string[],
): Promise<void> {
  await systemctl.output(["daemon-reload"]);
  const added = (await listUnitFiles()).filter(
    (unit) => !before.includes(unit) && !unit.includes("@."),
  );
  if (before.length === 0 || added.length === 0) return;
  const enabled = (await listEnabledUnits()).filter((unit) => added.includes(unit));
  const wanted = enabledUnits.filter(({ unit }) => added.includes(unit));
  const changes = {
    disable: enabled.filter((unit) => !wanted.some((one) => one.unit === unit)),
    enable: wanted.map(({ unit }) => unit).filter((unit) => !enabled.includes(unit)),
    // A rehearsal shows whether the application can do without one that fails.
    start: wanted.filter(({ isRunning, isOwn }) => isRunning && !isOwn).map(({ unit }) => unit),
  };
  for (const [verb, units] of Object.entries(changes)) {
    if (units.length === 0) continue;
    const { error } = await systemctl.run([verb, "--no-block", "--", ...units]);
    if (error?.killed) throw error;
  }
}
