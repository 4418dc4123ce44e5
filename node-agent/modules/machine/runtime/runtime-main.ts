/**
 * `mirrorfarm-runtime ACTION`: the steps that run a machine, for its module's scripts and its unit.
 * They may wait for the machine's disk, so each is a process of its own. The environment has the
 * module's variables; the actions from `boot` on need only SAFEMODULE and MACHINE_IMAGE.
 */
import { type MachineSpec, specOf } from "#model/machine/machine-spec.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { replaceProcess } from "../../../platform/exec-file.ts";
import { ownTerminal, rootCommand } from "../enter-machine.ts";
import { removeNetwork } from "../network/router.ts";
import { boot, cleanUp, thaw } from "./boot-machine.ts";
import { buildImage } from "./build-image.ts";
import { checkNode, checkStart } from "./check-node.ts";
import { growDisk } from "./grow-disk.ts";
import { installUnit, removeUnit } from "./machine-unit.ts";
import { start, stop } from "./start-machine.ts";

const ACTIONS: Record<string, (spec: MachineSpec, args: readonly string[]) => Promise<void>> = {
  check: checkNode,
  startcheck: checkStart,
  prestart: (spec) => installUnit(spec).then(() => stop(spec, false)),
  start,
  stop: (spec, [how]) => stop(spec, how === "force"),
  deconfig: removeUnit,
  build: buildImage,
  boot,
  "clean-up": cleanUp,
  thaw,
  "remove-network": ({ moduleId }) => removeNetwork(moduleId),
  grow: ({ moduleId }, [bytes]) => growDisk(moduleId, Number(bytes)),
  enter: async ({ moduleId }, command) =>
    replaceProcess(rootCommand(moduleId, command, ownTerminal())),
};

const [name = "", ...args] = process.argv.slice(2);
try {
  const action = ACTIONS[name];
  if (action === undefined)
    throw new Error(`usage: mirrorfarm-runtime ${Object.keys(ACTIONS).join("|")}`);
  process.umask(0o022);
  await action(specOf(process.env["SAFEMODULE"] ?? "", process.env), args);
} catch (error) {
  console.error(describeError(error));
  process.exitCode = 1;
}
