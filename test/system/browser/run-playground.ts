/** Runs the real playground on free ports. */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import * as z from "zod/mini";
import { whyNoFuse } from "../../../demo/fuse-check.ts";
import { readIfThere } from "../../lab/read-if-there.ts";
import { lacking, whyNoChromium } from "../../setup/needs.ts";
import { OWN_CODE_CACHE } from "../../setup/shared-builds.ts";
import { HAS_CHROMIUM } from "./browser.ts";

const PROGRAM = join(import.meta.dirname, "../../../demo/main.ts");
export const CAN_RUN = HAS_CHROMIUM && whyNoFuse() === null;
export const SKIP_NOTE = HAS_CHROMIUM
  ? lacking("FUSE", whyNoFuse())
  : lacking("Chromium", whyNoChromium());
export const START_MS_MAX = 90_000;
const END_MS_MAX = 30_000;
const Started = z.object({ url: z.string() });
/** Each playground uses two networks, and a test runs up to two. The PID keeps concurrent runs apart. */
export const NETWORK = 20 + 4 * (process.pid % 50);

const children: ChildProcess[] = [];

export async function stopPlaygrounds(): Promise<void> {
  await Promise.all(children.splice(0).map((child) => waitForExit(child, "SIGTERM")));
}

export type Running = {
  readonly child: ChildProcess;
  readonly started: Promise<string>;
  readonly stderr: () => string;
};

export function runPlayground(
  folder: string,
  extraArgs: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Running {
  const ports = ["--port", "0", "--service-port", "0", "--control-port", "0"];
  const location = ["--folder", folder];
  const child = spawn(process.execPath, [PROGRAM, "--json", ...location, ...ports, ...extraArgs], {
    env: { ...process.env, ...OWN_CODE_CACHE, ...env },
    stdio: ["ignore", "pipe", "pipe"],
  });
  children.push(child);
  let stderr = "";
  child.stderr.on("data", (chunk) => {
    stderr += String(chunk);
  });
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  promise.catch(() => undefined);
  const lines = createInterface({ input: child.stdout });
  lines.once("line", (line) => resolve(Started.parse(JSON.parse(line)).url));
  child.once("exit", (code) => reject(new Error(`ended with ${code}: ${stderr}`)));
  const timer = setTimeout(() => reject(new Error(`no start: ${stderr}`)), START_MS_MAX);
  void promise.finally(() => clearTimeout(timer)).catch(() => undefined);
  return { child, started: promise, stderr: () => stderr };
}

/** Sends `signal` and waits for the exit code; null if the child had to be killed. */
export async function waitForExit(
  child: ChildProcess,
  signal?: NodeJS.Signals,
): Promise<number | null> {
  if (child.exitCode !== null || child.signalCode !== null) return child.exitCode;
  const exit = new Promise<void>((resolve) => child.once("exit", () => resolve()));
  if (signal !== undefined) child.kill(signal);
  const timer = setTimeout(() => child.kill("SIGKILL"), END_MS_MAX);
  await exit;
  clearTimeout(timer);
  return child.exitCode;
}

/** The folder, and the processes and mounts that refer to it. */
export function leftoversOf(folder: string): readonly string[] {
  const read = (file: string) => readIfThere(file).replaceAll("\0", " ");
  const processes = readdirSync("/proc")
    .filter((id) => /^\d+$/.test(id) && Number(id) !== process.pid)
    .filter((id) => ["cmdline", "environ"].some((f) => read(`/proc/${id}/${f}`).includes(folder)))
    .map((id) => `process ${id}: ${read(`/proc/${id}/cmdline`)}`);
  const mounts = read("/proc/self/mountinfo")
    .split("\n")
    .filter((line) => line.includes(folder));
  return [...processes, ...mounts, ...(existsSync(folder) ? [folder] : [])];
}
