import { createHash } from "node:crypto";
import { existsSync, lstatSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import type { FoundScript, Host } from "../ports/host.ts";
import { batchWrapper, invocationOf, scriptCandidates, systemVariables } from "./command-line.ts";
import { makePrivateDirectory, replaceFile } from "./files.ts";
import { bootId, readFirmware } from "./host-state.ts";
import { STATE_DIRECTORY, SYSTEM_ROOT } from "./installation.ts";
import { windowsProcesses } from "./processes.ts";

/** Only administrators can create a pipe here, or write to one with the default permissions. */
const PIPES = "\\\\.\\pipe\\ProtectedPrefix\\Administrators";

function findScript(name: string): FoundScript {
  const isFile = (path: string) => lstatSync(path, { throwIfNoEntry: false })?.isFile();
  const path = scriptCandidates(name).find(isFile);
  if (path !== undefined) return { kind: "found", path };
  return { kind: existsSync(name) ? "notExecutable" : "absent" };
}

export const windowsHost: Host = {
  name: "windows",
  stateDirectory: STATE_DIRECTORY,
  processes: windowsProcesses,
  bootId,
  readFirmware,
  makePrivateDirectory,
  replaceFile,
  // `replaceFile` writes through.
  syncDirectory: () => undefined,
  hasMode: () => true,
  localEndpoint(socketPath) {
    const digest = createHash("sha256").update(resolve(socketPath).toLowerCase()).digest("hex");
    return `${PIPES}\\mirrorfarm-${digest.slice(0, 16)}`;
  },
  findScript,
  scriptVariables: (commands) => systemVariables(process.env, commands),
  writeCommand: (path, words) => writeFileSync(`${path}.cmd`, batchWrapper(words)),
  invocation([name = "", ...words], options) {
    const found = findScript(name);
    const file = found.kind === "found" ? found.path : name;
    const { program, args, isVerbatim, variables } = invocationOf([file, ...words], SYSTEM_ROOT);
    const adapted = {
      ...options,
      env: { ...(options.env ?? process.env), ...variables },
      // Interpreters need a console, which a detached process lacks.
      detached: options.detached === true && program === file,
      windowsHide: true,
      windowsVerbatimArguments: isVerbatim,
    };
    return [program, args, adapted];
  },
};
