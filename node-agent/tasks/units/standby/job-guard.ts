/**
 * Two units that comment out a module's cron jobs without the agent: at boot before cron starts,
 * and when the guard has taken the application down.
 */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { LOCAL_UNITS } from "#model/units/standby/inventory.ts";
import { permitPath } from "../../../modules/processes/unit-list.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { replaceFile } from "../../../platform/files/replace-file.ts";
import { installedCommand } from "../../../platform/installation.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";

export const CRON_PROGRAM = join(import.meta.dirname, "../../standby/cron-main.ts");
const INSTALL = "[Install]\nWantedBy=multi-user.target\n";

const unitsOf = (moduleId: string): [string, string] => [
  `mirrorfarm-jobs-${moduleId}.service`,
  `mirrorfarm-jobs-${moduleId}.path`,
];

export async function installJobGuard(moduleId: string, stateDirectory: string): Promise<void> {
  const [service, path] = unitsOf(moduleId);
  const command = [...installedCommand(CRON_PROGRAM), stateDirectory, moduleId].map((word) =>
    JSON.stringify(word),
  );
  const head = `[Unit]\nDescription=Stop the cron jobs of ${moduleId}\nStartLimitIntervalSec=0\n`;
  const texts = {
    [service]: `${head}ConditionPathExists=!${permitPath(moduleId)}\nBefore=cron.service crond.service anacron.service\n[Service]\nType=oneshot\nExecStart=${command.join(" ")}\n${INSTALL}`,
    [path]: `${head}[Path]\nPathChanged=${permitPath(moduleId)}\n${INSTALL}`,
  };
  const changed = Object.entries(texts).filter(
    ([unit, text]) => readOrEmpty(`${LOCAL_UNITS}/${unit}`) !== text,
  );
  if (changed.length === 0 && existsSync(`${LOCAL_UNITS}/multi-user.target.wants/${path}`)) return;
  for (const [unit, text] of changed)
    replaceFile(`${LOCAL_UNITS}/${unit}`, text, { mode: 0o644, ignoresUmask: true, flush: true });
  await systemctl.output(["enable", "--now", "--no-block", "--", service, path]);
}

export async function removeJobGuard(moduleId: string): Promise<void> {
  const units = unitsOf(moduleId).filter((unit) => existsSync(`${LOCAL_UNITS}/${unit}`));
  if (units.length > 0) await systemctl.run(["disable", "--now", "--", ...units]);
  for (const unit of units) await rm(`${LOCAL_UNITS}/${unit}`);
}
