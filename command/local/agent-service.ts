import { appendFileSync, chmodSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { parseEnv } from "node:util";
import { proxyVariables } from "../../node-agent/cluster/control-plane/proxy-settings.ts";
import { host } from "../../node-agent/platform/host.ts";
import { systemctl } from "../../node-agent/platform/systemd/tools.ts";
import { SETTINGS_FILE } from "../../node-agent/platform/windows/installation.ts";
import type { Environment } from "../shared/context.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { requireWindowsService, restartWindowsService } from "./windows-agent-service.ts";

const UNIT = "mirrorfarm.service";
const SERVICE = {
  linux: { settings: "/etc/mirrorfarm/agent.conf", require: requireUnit, restart: restartUnit },
  windows: {
    settings: SETTINGS_FILE,
    require: requireWindowsService,
    restart: restartWindowsService,
  },
}[host.name];
const SETTINGS = SERVICE.settings;
const STATE = host.stateDirectory;
/** Longer than a stop with the modules' default timeouts. */
const SYSTEMCTL_MS_MAX = 930_000;

export function requireAgentService(stateDirectory: string): void {
  if (stateDirectory !== STATE) {
    throw new CliError(
      EXIT.usage,
      `--start runs the agent in ${STATE}`,
      `omit --state ${stateDirectory}`,
    );
  }
  SERVICE.require();
}

function requireUnit(): void {
  if (process.getuid?.() !== 0)
    throw new CliError(EXIT.notAllowed, "--start needs root", "use sudo");
  controlUnit("cat", "install the .deb, .rpm or tarball first");
}

export async function startAgentService(environment: Environment): Promise<void> {
  saveProxy(environment);
  await SERVICE.restart();
}

function restartUnit(): void {
  for (const verb of ["enable", "restart"]) controlUnit(verb, "see journalctl -u mirrorfarm");
}

/** A service does not inherit the shell's variables. In its settings, the last assignment wins. */
function saveProxy(environment: Environment): void {
  const { proxy, exceptions } = proxyVariables(environment);
  if (proxy === "") return;
  mkdirSync(dirname(SETTINGS), { recursive: true });
  appendFileSync(SETTINGS, "\n");
  // The proxy URL may contain a password.
  chmodSync(SETTINGS, 0o600);
  const lines = `HTTPS_PROXY=${JSON.stringify(proxy)}\nNO_PROXY=${JSON.stringify(exceptions)}\n`;
  appendFileSync(SETTINGS, lines, { flush: true });
}

/** Makes this process reach the control plane through the proxy saved for the agent. */
export function adoptAgentProxy(stateDirectory: string): void {
  if (stateDirectory !== STATE || !existsSync(SETTINGS)) return;
  const { proxy, exceptions } = proxyVariables(parseEnv(readFileSync(SETTINGS, "utf8")));
  if (proxy === "") return;
  process.env["https_proxy"] = proxy;
  process.env["no_proxy"] = exceptions;
}

function controlUnit(verb: string, remedy: string): void {
  const { status, stderr, error } = systemctl.runSync([verb, UNIT], { timeout: SYSTEMCTL_MS_MAX });
  if (status === 0) return;
  throw new CliError(
    EXIT.failed,
    `systemctl ${verb} ${UNIT} failed: ${error ?? stderr}`.trim(),
    remedy,
  );
}
