import type { SpawnOptions } from "node:child_process";
import type { SystemName } from "#model/module/systems.ts";
import type { BootMs } from "#model/shared/ids.ts";
import type { Result } from "#model/shared/result.ts";

export type FoundScript =
  | { readonly kind: "absent" }
  | { readonly kind: "notExecutable" }
  | { readonly kind: "found"; readonly path: string };

export type RunningProcess = { readonly processId: number; readonly command: string };

export interface ProcessTable {
  /** All running processes, or only the given ones. */
  list(only: readonly number[] | null): readonly RunningProcess[];
  /** Empty if the process has exited or cannot be read. */
  commandLine(processId: number): string;
  /** Whether a listed command is the program that a module calls `name`. */
  isNamed(command: string, name: string): boolean;
  killTree(processId: number): void;
}

/** What differs between operating systems. Importing it loads no native code, so the CLI can. */
export interface Host {
  readonly name: SystemName;
  readonly stateDirectory: string;
  readonly processes: ProcessTable;
  /** Changes at each boot. */
  bootId(): string;
  /** An SMBIOS value by its name in Linux's /sys/class/dmi/id; empty if there is none. */
  readFirmware(field: string): string;
  /** Creates a directory that only administrators can open. */
  makePrivateDirectory(path: string): void;
  /** Renames a file over another; durable once `syncDirectory` has returned. */
  replaceFile(from: string, to: string): void;
  syncDirectory(path: string): void;
  /** Always true on a system without permission bits. */
  hasMode(path: string, mode: number): boolean;
  /** Where the local API listens, given the socket's path in the state directory. */
  localEndpoint(socketPath: string): string;
  findScript(path: string): FoundScript;
  /** The system's variables for scripts, with `commands` first on the PATH. */
  scriptVariables(commands: string): Readonly<Record<string, string>>;
  /** Writes a script that runs `words` followed by its own arguments. */
  writeCommand(path: string, words: readonly string[]): void;
  /** The arguments of `spawn` or `execFile` that run a program or a script. */
  invocation<const Options extends SpawnOptions>(
    command: readonly string[],
    options: Options,
  ): [program: string, args: readonly string[], options: Options];
}

/** The part that only the agent needs, and that loads native code on Linux. */
export interface AgentHost {
  bootMs(): BootMs;
  lockState(stateDirectory: string, log: (text: string) => void): Promise<Result<null, string>>;
  /** Returns a function that cancels the wait. */
  onProcessExit(processId: number, onExit: () => void): () => void;
  onStarting?(): void;
  onStarted?(): void;
}
