/** Runs programs in a machine. A process outside its cgroup would escape a fence, and keep the disk in use. */
import { mkdirSync } from "node:fs";
import { isatty } from "node:tty";
import { findRunningMachine, type RunningMachine } from "./running-machine.ts";

const PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
const NAMESPACES = ["--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup"];

export function requireMachine(moduleId: string): RunningMachine {
  const machine = findRunningMachine(moduleId);
  if (machine !== null) return machine;
  throw new Error(`the machine ${moduleId} is not running: see mirrorfarm status`);
}

/** Returns the file that takes the id of a process which is to join the machine's cgroup. */
export function guestCgroup({ cgroup }: RunningMachine): string {
  mkdirSync(`${cgroup}/mirrorfarm`, { recursive: true });
  return `${cgroup}/mirrorfarm/cgroup.procs`;
}

/** `command` may begin with variables, as for env(1). */
export const insideCommand = (machine: RunningMachine, command: readonly string[]): string[] => [
  ...["sh", "-c", 'echo 0 > "$0" && exec "$@"', guestCgroup(machine)],
  ...["nsenter", `--target=${machine.initId}`, ...NAMESPACES, "--no-fork", "--"],
  // A shutdown stops every process. nsenter would stop with its child and never reap it, so sh forks.
  ...["env", "-i", PATH, "sh", "-c", 'env "$@"; exit', "sh", ...command],
];

/** A caller's timeout kills only the `sh` of `insideCommand`, so this ends the program a second later. */
export const withTimeout = (timeoutMs: number, command: readonly string[]): string[] => [
  ...["timeout", "-s", "KILL", `${Math.ceil(timeoutMs / 1_000) + 1}`],
  ...command,
];

type Terminal = { readonly name: string | undefined; readonly isInput: boolean };

export const ownTerminal = (): Terminal => ({ name: process.env["TERM"], isInput: isatty(0) });

/** Runs `command` as after a login of root, or else opens a shell. */
export function rootCommand(
  moduleId: string,
  command: readonly string[],
  terminal?: Terminal,
): string[] {
  const machine = requireMachine(moduleId);
  const variables = ["HOME=/root", "USER=root", "LOGNAME=root", "LANG=C.UTF-8"];
  if (terminal?.name) variables.push(`TERM=${terminal.name}`);
  // The node's terminal has no name inside, which sudo and tmux need.
  if (command.length === 0 && terminal?.isInput)
    return insideCommand(machine, [...variables, "runuser", "--pty", "--login"]);
  const program = command.length === 0 ? ["bash", "--login"] : command;
  return insideCommand(machine, [
    ...variables,
    "sh",
    "-c",
    'cd 2> /dev/null; exec "$@"',
    "sh",
    ...program,
  ]);
}
