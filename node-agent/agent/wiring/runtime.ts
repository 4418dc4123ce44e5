/** The state that the parts of the agent's process share. */

import type { PublicFiles } from "../../cluster/configuration/public-files.ts";
import type { AgentSettings } from "../../cluster/configuration/settings.ts";
import type { ControlPlaneClient } from "../../cluster/control-plane/client.ts";
import type { NodeIdentity } from "../../cluster/identity/identity-store.ts";
import type { Endpoints } from "../../cluster/peer/endpoints.ts";
import type { KnownKeys } from "../../cluster/peer/known-keys.ts";
import { requestReload } from "../../guard/preload.ts";
import { linuxHostPorts } from "../../modules/mirror/host-ports.ts";
import type { MirrorPorts } from "../../modules/mirror/open-mirror.ts";
import { playgroundHostPorts } from "../../modules/mirror/playground-ports.ts";
import { windowsHostPorts } from "../../modules/windows/windows-host-ports.ts";
import { bootMs } from "../../platform/agent-host.ts";
import type { NodeClock } from "../../platform/clock.ts";
import { host } from "../../platform/host.ts";
import { logLine } from "../../platform/log-line.ts";
import { redact } from "../../platform/redaction.ts";
import { systemReboot } from "../../platform/service/reboot.ts";
import { DataProcesses } from "../../storage/process/survivor.ts";
import type { AgentParts } from "../agent-parts.ts";

export const BOOT_ID = host.bootId();
export const linuxMachine = ({
  isPlayground,
  stateDirectory,
}: AgentSettings): MirrorPorts["machine"] =>
  isPlayground ? playgroundHostPorts(stateDirectory) : linuxHostPorts;
export const SYSTEM = {
  linux: { machine: linuxMachine, hasMirrors: true },
  windows: { machine: () => windowsHostPorts, hasMirrors: false },
}[host.name];
/** Only the packaged service changes the machine outside its state directory; a demo must not. */
export const IS_SYSTEMD_SERVICE = host.name === "linux" && systemReboot() !== undefined;
export const VERSION = "0.7.0";
/** The service log is often forwarded to other machines. */
export const log = (text: string): void => logLine(redact(text));
export const dataProcesses = new DataProcesses((text) => log(`E ${text}`));
export const clock: NodeClock = { bootMs, unixMs: () => Date.now() };

/** The variables that modules may use as `%X%`, without the agent's settings and credentials. */
export const moduleEnvironment = (): ReadonlyMap<string, string> =>
  new Map(
    Object.entries(process.env).flatMap(([name, value]) =>
      value === undefined || /^(MIRRORFARM|NODE|AWS|AZURE|GOOGLE)_/.test(name)
        ? []
        : [[name, value] as const],
    ),
  );

export type Runtime = {
  readonly settings: AgentSettings;
  /** Replaced at each renewal: read it when the certificate is needed. */
  identity: NodeIdentity;
  readonly client: ControlPlaneClient;
  readonly knownKeys: KnownKeys;
  readonly instanceId: string;
  readonly guard: number | null;
  readonly publicFiles: PublicFiles | undefined;
  /** Aborted when the agent stops. */
  readonly stopping: AbortController;
  /** Aborted to stop renewing the certificate at the current control plane. */
  renewals: AbortController;
  /** Listeners for a renewed certificate. */
  readonly onRenewed: Set<(identity: NodeIdentity) => void>;
  /** Owners of sockets that are bound to this node's addresses. */
  readonly onAddressChanged: Set<(endpoints: Endpoints) => void>;
};

export const serverOffsetMs = (client: ControlPlaneClient): number =>
  client.clockOffset?.offsetMs ?? 0;
/** Certificates are dated by the control plane's clock. */
export const serverClock = (client: ControlPlaneClient) => (): number =>
  clock.unixMs() + serverOffsetMs(client);

/** Only a guard can start the next agent. */
export const reloadOf = ({ guard }: Runtime): AgentParts["reload"] =>
  guard === null ? undefined : requestReload;

export function die(text: string): never {
  log(`C agent ${text}`);
  // The guard fences what this agent served and starts a new one.
  process.exit(1);
}
