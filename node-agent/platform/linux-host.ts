import {
  closeSync,
  existsSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  statSync,
} from "node:fs";
import { shellQuote } from "#model/shared/shell-word.ts";
import { readOrEmpty } from "./files/read-or-empty.ts";
import { replaceFile } from "./files/replace-file.ts";
import { findSocket } from "./local-socket.ts";
import type { Host } from "./ports/host.ts";
import { bootId } from "./proc/host-state.ts";
import { commandLineOf, killTree, listProcesses, readProcess } from "./proc/process-table.ts";

const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/** Linux keeps 15 bytes of a command's name (TASK_COMM_LEN in linux/sched.h, with the NUL). */
const COMMAND_LENGTH_MAX = 15;

export const linuxHost: Host = {
  name: "linux",
  stateDirectory: "/var/lib/mirrorfarm",
  processes: {
    list(only) {
      const entries = only === null ? listProcesses() : only.flatMap((id) => readProcess(id) ?? []);
      return entries.filter(({ state }) => state !== "Z");
    },
    commandLine: commandLineOf,
    isNamed: (command, name) => command === name.slice(0, COMMAND_LENGTH_MAX),
    killTree,
  },
  bootId,
  readFirmware: (field) => readOrEmpty(`/sys/class/dmi/id/${field}`).trim(),
  makePrivateDirectory: (path) => void mkdirSync(path, { recursive: true, mode: 0o700 }),
  replaceFile: (from, to) => renameSync(from, to),
  syncDirectory(path) {
    const descriptor = openSync(path, "r");
    try {
      fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
  },
  hasMode: (path, mode) => (statSync(path).mode & 0o777) === mode,
  localEndpoint: findSocket,
  findScript(path) {
    // lstat, because a symlink in an installed module could only point outside it.
    const file = lstatSync(path, { throwIfNoEntry: false });
    if (file === undefined) return { kind: "absent" };
    const isExecutable = file.isFile() && (file.mode & 0o111) !== 0;
    return isExecutable ? { kind: "found", path } : { kind: "notExecutable" };
  },
  scriptVariables: (commands) => ({ PATH: `${commands}:${PATH}`, LANG: "C.UTF-8", HOME: "/" }),
  writeCommand(path, words) {
    const text = `#!/bin/sh\nexec ${words.map(shellQuote).join(" ")} "$@"\n`;
    // An unchanged command is not rewritten, because the disk may be full or read-only.
    if (existsSync(path) && linuxHost.hasMode(path, 0o755) && readFileSync(path, "utf8") === text)
      return;
    replaceFile(path, text, { mode: 0o755, ignoresUmask: true });
  },
  invocation: ([program = "", ...args], options) => [program, args, options],
};
