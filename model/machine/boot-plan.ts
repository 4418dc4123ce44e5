/** The unit and the command that boot a machine. */
import type { MachineSpec } from "./machine-spec.ts";

/** With delayed allocation, any fsync would commit the names of other new files without their data. */
export const MOUNT_OPTIONS = ["nodelalloc", "commit=1"];
/** A hung job delays the end of a boot forever, while the other services answer. */
export const BOOT_MS_MAX = 120_000;
/** A machine gets those that its node has. */
export const DEVICES = ["/dev/fuse", "/dev/kvm", "/dev/autofs"];
/** The kernel creates no device nodes in a container, and the node's own loop devices come first. */
export const LOOP_DEVICES = 256;
/** The exit code of systemd-nspawn when its container reboots. */
const REBOOT = 133;

/** One word of a unit's setting. Only a command line expands `$`. */
export const unitWord = (word: string): string =>
  `"${word.replace(/[\\"]/gu, "\\$&").replaceAll("%", "%%")}"`;

/** The lines of `[Service]` for systemd-nspawn. */
export const containerSettings = ({ shutdownTimeout }: MachineSpec): string => `Delegate=yes
KillMode=mixed
OOMPolicy=continue
TasksMax=infinity
RestartForceExitStatus=${REBOOT}
SuccessExitStatus=${REBOOT}
TimeoutStartSec=infinity
TimeoutStopSec=${shutdownTimeout}
`;

/** `runtime` is the command that takes an action's name. */
export function unitText(
  spec: MachineSpec,
  runtime: readonly string[],
  environment: Readonly<Record<string, string>>,
): string {
  const command = runtime.map((word) => unitWord(word.replaceAll("$", () => "$$"))).join(" ");
  const variables = { ...environment, SAFEMODULE: spec.moduleId, MACHINE_IMAGE: spec.image };
  return `[Unit]
Description=Machine ${spec.moduleId}
StartLimitIntervalSec=0
[Service]
Type=notify
Environment=${Object.entries(variables)
    .map(([name, value]) => unitWord(`${name}=${value}`))
    .join(" ")}
ExecStart=${command} boot
ExecStopPost=${command} clean-up
PrivateMounts=yes
${containerSettings(spec)}`;
}

export type BootFacts = {
  readonly root: string;
  readonly network: string;
  /** The folder with init.sh and its files. */
  readonly shared: string;
  readonly devices: readonly string[];
  readonly hasKernelModules: boolean;
  /** False on a node that is itself a container, and has no say in the kernel's settings. */
  readonly ownsKernel: boolean;
};

/** As on the node, /tmp is on the disk, and no system call is filtered. The clock stays the node's. */
export const bootCommand = (facts: BootFacts): string[] => [
  ...["SYSTEMD_NSPAWN_TMPFS_TMP=0", "SYSTEMD_SECCOMP=0", "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1"],
  // nspawn mounts /sys before it joins the namespace, so it must be there already.
  ...["nsenter", `--net=${facts.network}`, "systemd-nspawn"],
  ...["--quiet", "--keep-unit", "--register=no", "--settings=no", "--console=passive"],
  ...[`--directory=${facts.root}`, "--machine=machine", "--kill-signal=SIGRTMIN+3"],
  ...["--link-journal=no", "--timezone=off", "--resolv-conf=off"],
  `--network-namespace-path=${facts.network}`,
  ...["--capability=all", "--drop-capability=CAP_SYS_TIME"],
  `--bind-ro=${facts.shared}:/run/node/boot`,
  ...facts.devices.map((device) => `--bind=${device}`),
  ...(facts.hasKernelModules ? ["--bind-ro=/lib/modules:/run/node/lib/modules"] : []),
  ...(facts.ownsKernel ? ["--setenv=OWNS_KERNEL=yes"] : []),
  ...["/bin/sh", "/run/node/boot/init.sh"],
];

/** `state` is that of `systemctl is-system-running`. The other node would boot into emergency mode too. */
export const isBooted = (state: string, runningMs: number): boolean =>
  ["running", "degraded"].includes(state) ||
  (["initializing", "starting", "maintenance"].includes(state) && runningMs > BOOT_MS_MAX);

export function loginNotice(
  { moduleId, virtualAddresses: [address] }: MachineSpec,
  permit: string,
): string {
  const ssh =
    address === undefined
      ? ""
      : `\n  echo "If the machine has an SSH server, ssh ${address} leads inside."`;
  return `# Written by Mirrorfarm. Reports at a login on the node where the application runs.
case $- in *i*)
  echo "The application runs in the machine ${moduleId}. Changes to this node's files do not reach it."
  if [ -e ${permit} ]; then
    echo "This node serves ${moduleId}. Enter the machine with: sudo mirrorfarm shell ${moduleId}"
  else
    echo "This node does not serve ${moduleId}. Find the node that does with: sudo mirrorfarm status"
  fi${ssh}
  ;;
esac
`;
}
