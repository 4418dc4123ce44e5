import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { host } from "../../platform/host.ts";

/** Two names for one command. Existing modules call the first. */
const NAMES = ["safekit", "mirrorfarm"] as const;
/** Verbs that scripts also call as `$SAFEBIN/NAME`. */
const HELPERS = ["xpathGet", "boundcmd", "gencron"];
/** Programs, relative to the `safekit` command. */
const SYSTEM_COMMANDS = {
  linux: {
    "mirrorfarm-units": "../units-main.ts",
    "mirrorfarm-machine": "../machine-main.ts",
    "mirrorfarm-runtime": "../../modules/machine/runtime/runtime-main.ts",
  },
  windows: { "mirrorfarm-services": "../windows/services-main.ts" },
};

/**
 * Writes the commands that modules' scripts find first on their PATH (`SAFEBIN`). They are small
 * scripts rather than links, so that they name this agent's own interpreter and socket.
 */
export function writeCommandDirectory(
  directory: string,
  nodePath: string,
  commandPath: string,
  socketPath: string,
): void {
  mkdirSync(directory, { recursive: true, mode: 0o755 });
  for (const name of [...NAMES, ...HELPERS]) {
    const verb = HELPERS.includes(name) ? [name] : [];
    host.writeCommand(join(directory, name), [nodePath, commandPath, socketPath, ...verb]);
  }
  for (const [name, program] of Object.entries(SYSTEM_COMMANDS[host.name])) {
    host.writeCommand(join(directory, name), [nodePath, join(dirname(commandPath), program)]);
  }
}
