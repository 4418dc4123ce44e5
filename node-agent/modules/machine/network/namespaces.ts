/** Network namespaces that are mounted on a file, and the tools that configure them. */
import { randomUUID } from "node:crypto";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import type { NetworkPlan } from "#model/machine/network/network-plan.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { runProgram, toolOutput } from "../../../platform/exec-file.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { pathsOf } from "../machine-paths.ts";

/** A machine's unit has a mount namespace of its own, which receives the node's mounts. */
const ON_NODE = ["nsenter", "--target=1", "--mount"];

export async function createNamespace(path: string): Promise<void> {
  writeFileSync(path, "");
  await toolOutput([...ON_NODE, "unshare", `--net=${path}`, "true"]);
}

export async function removeNamespace(path: string): Promise<void> {
  if (!existsSync(path)) return;
  const [program = "", ...args] = [...ON_NODE, "umount", "--lazy", path];
  await runProgram(program, args);
  rmSync(path, { force: true });
}

/** `namespace` is null for the node's own. */
export const runIn = (namespace: string | null, ...command: readonly string[]): Promise<string> =>
  toolOutput([...(namespace === null ? [] : ["nsenter", `--net=${namespace}`]), ...command]);

/** Runs the lines of `ip -batch`, up to the first that fails. */
export async function configure(namespace: string | null, commands: string): Promise<void> {
  if (commands === "") return;
  // ip cannot read a socket, which Node's pipes are.
  const file = `/run/mirrorfarm-ip-${randomUUID()}`;
  writeFileSync(file, `${commands}\n`, { mode: 0o600 });
  try {
    await runIn(namespace, "ip", "-batch", file);
  } catch (error) {
    const [, reason, line] =
      /^(.*) Command failed \S+:(\d+)$/u.exec(error instanceof Error ? error.message : "") ?? [];
    throw reason === undefined
      ? error
      : new Error(`ip ${commands.split("\n")[Number(line) - 1]}: ${reason}`);
  } finally {
    rmSync(file);
  }
}

/** Null until the agent has built the router. The file does not outlast the node's boot. */
export const readPlan = (moduleId: string): NetworkPlan | null =>
  (parseJson(readOrEmpty(pathsOf(moduleId).plan)) as NetworkPlan | undefined) ?? null;
