/** Writes and removes a machine's files on the node. An unchanged file needs no write, so a module starts on a full disk. */
import { existsSync, mkdirSync, readdirSync, rmdirSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { loginNotice, unitText } from "#model/machine/boot-plan.ts";
import type { MachineSpec } from "#model/machine/machine-spec.ts";
import { compiledCodeVariables } from "../../../platform/compiled-code/compiled-code.ts";
import { toolOutput } from "../../../platform/exec-file.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { replaceFile } from "../../../platform/files/replace-file.ts";
import { installedCommand } from "../../../platform/installation.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";
import { DISK_WORK } from "../../../storage/image/image-file.ts";
import { requireUnused } from "../../../storage/image/loop-devices.ts";
import { permitPath } from "../../processes/unit-list.ts";
import { installMissingPackages } from "../machine-packages.ts";
import { RUNTIME } from "../machine-paths.ts";
import { removeStandalone, requireNoStandalone } from "../standalone/remove-standalone.ts";

const filesOf = ({
  moduleId,
  unit,
}: MachineSpec): Record<"unit" | "condition" | "notice", string> => ({
  unit: `/usr/local/lib/systemd/system/${unit}`,
  condition: `/etc/systemd/system/${unit}.d/mirrorfarm-${moduleId}.conf`,
  notice: `/etc/profile.d/mirrorfarm-machine-${moduleId}.sh`,
});

function update(path: string, text: string): void {
  if (readOrEmpty(path) === text) return;
  mkdirSync(dirname(path), { recursive: true });
  replaceFile(path, text, { flush: true });
}

export async function installUnit(spec: MachineSpec): Promise<void> {
  const { moduleId, image } = spec;
  // Completes `protect --machine`, if that is in progress on this node.
  process.stdout.write(await toolOutput(["mirrorfarm-machine", "cut-over"], DISK_WORK));
  await requireNoStandalone(spec);
  await removeStandalone(spec);
  await requireUnused(image, { isBeneathMount: true });
  const [files, permit] = [filesOf(spec), permitPath(moduleId)];
  update(files.unit, unitText(spec, installedCommand(RUNTIME), compiledCodeVariables()));
  update(
    files.condition,
    `# Start with: mirrorfarm module start ${moduleId}\n[Unit]\nConditionPathExists=${permit}\n`,
  );
  update(files.notice, loginNotice(spec, permit));
  await systemctl.output(["daemon-reload"]);
  await installMissingPackages();
}

export async function removeUnit(spec: MachineSpec): Promise<void> {
  const files = filesOf(spec);
  for (const path of Object.values(files)) rmSync(path, { force: true });
  if (existsSync(dirname(files.condition)) && readdirSync(dirname(files.condition)).length === 0)
    rmdirSync(dirname(files.condition));
  await systemctl.output(["daemon-reload"]);
}
