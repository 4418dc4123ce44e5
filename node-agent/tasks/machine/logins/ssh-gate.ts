/** Installs and removes the gate of the node's sshd. It needs no agent, so it also holds during a boot. */
import {
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
} from "node:fs";
import { join } from "node:path";
import { GATE_PATH, type Gate, gateConfiguration } from "#model/machine/ssh-gate.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { retiredPath } from "#model/states/retirement.ts";
import { isRunning, readUnits } from "../../../modules/processes/unit-facts.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { INSTALLATION } from "../../../platform/installation.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";
import { query } from "../../system/tools.ts";
import { readNodeFiles } from "./login-reports.ts";
import { endUngatedTransfers } from "./sessions.ts";
import { writeFile } from "./write-file.ts";

const SSHD = "/usr/sbin/sshd";
const SSHD_CONFIG = "/etc/ssh/sshd_config";
const DROP_IN = "/etc/ssh/sshd_config.d/00-mirrorfarm.conf";
const SETTINGS = "/etc/mirrorfarm/sshd.conf";
/** Written once sshd runs with the settings. */
const LOADED = "/etc/mirrorfarm/sshd.loaded";
/** No machine has a copy of that directory, and sshd accepts a pattern without a match. */
const INCLUDE = "Include /etc/mirrorfarm/sshd*.conf\n";
/** Without a port, `sshd -T` rejects a configuration with `Match LocalPort`. */
const TEST_CONNECTION = "user=root,host=localhost,addr=127.0.0.1,laddr=127.0.0.1,lport=22";

/** The node's own sshd configuration. The gate does not change these files' mtimes. */
export const sshdConfigFiles = (): string[] =>
  [SSHD_CONFIG, ...globSync("/etc/ssh/sshd_config.d/*.conf")].filter((path) => path !== DROP_IN);

/** The gate is installed again when one of these changes. */
export const GATE_INPUTS = [SSHD_CONFIG, "/etc/ssh/sshd_config.d", SETTINGS, GATE_PATH];

/** Exists for as long as this node's services are retired in favour of the machine. */
export const markerPath = (moduleId: string): string => retiredPath(`${moduleId}.machine`);

/** `variables` are those of the machine's module. */
export function gateOf(moduleId: string, variables: NodeJS.Dict<string>): Gate {
  const address = variables["VIP"] || `port ${variables["SSH_PORT"]}`;
  const advice = `this node's files are outdated, because its application runs in the machine ${moduleId}. Connect to ${address} instead.`;
  return { marker: markerPath(moduleId), advice, settings: {} };
}

/** Undefined without a gate. */
export const gatedAtMs = (): number | undefined =>
  statSync(LOADED, { throwIfNoEntry: false })?.mtimeMs;

/** Sessions outlive a restart. A reload can end an sshd that a socket has started. */
async function restartSshd(): Promise<void> {
  const running = (await readUnits(["ssh.service", "sshd.service"])).filter(isRunning);
  for (const unit of new Set(running.map(({ Id }) => Id))) {
    // Without this, a series of changes would reach the unit's start limit.
    await systemctl.run(["reset-failed", unit]);
    await systemctl.output(["try-restart", unit]);
  }
}

const modeOf = (path: string): string => (statSync(path).mode & 0o777).toString(8);

async function update(path: string, text: string, mode = "644"): Promise<boolean> {
  if (readOrEmpty(path) === text) return false;
  await writeFile(path, text, { mode });
  return true;
}

async function updateConfig(text: string): Promise<boolean> {
  const { atime, mtime } = statSync(SSHD_CONFIG);
  const isChanged = await update(SSHD_CONFIG, text, modeOf(SSHD_CONFIG));
  if (isChanged) utimesSync(SSHD_CONFIG, atime, mtime);
  return isChanged;
}

/** Leaves a packaged sshd_config unchanged, so that its upgrades ask no questions. */
async function includeSettings(): Promise<boolean> {
  const config = readFileSync(SSHD_CONFIG, "utf8");
  const first = config.split("\n").find((line) => /^\s*[^\s#]/u.test(line));
  if (first === INCLUDE.trim()) return false;
  if (first?.trim() === "Include /etc/ssh/sshd_config.d/*.conf")
    return await update(DROP_IN, INCLUDE);
  return await updateConfig(INCLUDE + config.replace(INCLUDE, ""));
}

async function removeInclude(): Promise<void> {
  rmSync(DROP_IN, { force: true });
  const config = readOrEmpty(SSHD_CONFIG);
  if (config.includes(INCLUDE)) await updateConfig(config.replace(INCLUDE, ""));
}

/** If sshd rejects the result, the earlier settings return, because sshd must start at the next boot. */
export async function installGate(gate: Gate): Promise<void> {
  if (!existsSync(SSHD) || !existsSync(SSHD_CONFIG)) return;
  const earlier = readOrEmpty(SETTINGS);
  const text = gateConfiguration((await readNodeFiles()).get("sshd") ?? "", gate);
  const script = readFileSync(join(import.meta.dirname, "ssh-gate.sh"), "utf8");
  await update(
    GATE_PATH,
    script.replace("@NODE@", () => shellWord(INSTALLATION.node)),
  );
  const changes = [await update(SETTINGS, text), await includeSettings()];
  if (!changes.includes(true) && existsSync(LOADED)) return;
  rmSync(LOADED, { force: true });
  try {
    // Debian's sshd needs this directory even for a test, and has it only while its unit runs.
    mkdirSync("/run/sshd", { recursive: true, mode: 0o755 });
    const effective = await query(SSHD, ["-T", "-C", TEST_CONNECTION]);
    if (!effective.includes(GATE_PATH)) throw new Error(`sshd does not apply ${SETTINGS}`);
  } catch (error) {
    if (earlier !== "") await update(SETTINGS, earlier);
    else await removeInclude().then(() => rmSync(SETTINGS));
    throw error;
  }
  await restartSshd();
  await update(LOADED, "\n");
}

/** For the cut-over, which has the module's variables in its environment. */
export async function closeUploads(moduleId: string): Promise<void> {
  await installGate(gateOf(moduleId, process.env));
  const atMs = gatedAtMs();
  if (atMs !== undefined) await endUngatedTransfers(atMs);
}

/** The script stays, because open connections still name it. Without the marker, it refuses nothing. */
export async function removeGate(): Promise<void> {
  if (!existsSync(SETTINGS)) return;
  rmSync(LOADED, { force: true });
  await removeInclude();
  await restartSshd();
  rmSync(SETTINGS);
}
