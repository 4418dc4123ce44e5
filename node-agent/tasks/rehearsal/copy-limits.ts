/** The limits that keep a rehearsal from harming its node. */
import { bytesText } from "#model/shared/quantity-text.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { RUNTIME_NAME } from "./rehearsal-plan.ts";

/** These would act on the kernel that the copy shares with the node. */
export const DROPPED_CAPABILITIES = [
  ...["sys_module", "sys_time", "sys_rawio", "sys_boot", "sys_pacct", "syslog"],
  ...["mac_admin", "mac_override", "audit_control", "audit_read", "wake_alarm"],
];

const MIB = 2 ** 20;
const MEMORY_BYTES_MIN = 192 * MIB;
const DISK_BYTES_MIN = 256 * MIB;
/** The agent ends a rehearsal when the node has less memory available. */
export const MEMORY_RESERVE_BYTES = 96 * MIB;

export type CopyLimits = { readonly memoryBytes: number; readonly diskBytes: number };

/** A rehearsal may use half of what is free. */
export function limitsOf(free: CopyLimits): Result<CopyLimits, string> {
  const half = (bytes: number): number => Math.floor(bytes / 2);
  const limits = { memoryBytes: half(free.memoryBytes), diskBytes: half(free.diskBytes) };
  const lacks = (what: string, bytesMin: number, bytes: number): Result<never, string> =>
    err(
      `it needs ${bytesText(2 * bytesMin)} of free ${what}, and the node has ${bytesText(bytes)}`,
    );
  if (limits.memoryBytes < MEMORY_BYTES_MIN)
    return lacks("memory", MEMORY_BYTES_MIN, free.memoryBytes);
  if (limits.diskBytes < DISK_BYTES_MIN) return lacks("disk space", DISK_BYTES_MIN, free.diskBytes);
  return ok(limits);
}

/** A machine's disk is a loop device on the copy's own file. 10:237 is /dev/loop-control. */
const LOOP_DEVICES = ["DeviceAllow=block-loop", "DeviceAllow=/dev/char/10:237"];

export const unitProperties = ({ memoryBytes }: CopyLimits, isMachine = false): string[] => [
  ...(isMachine ? LOOP_DEVICES : []),
  ...["Delegate=yes", "KillSignal=SIGKILL", "RuntimeMaxSec=12h", "OOMScoreAdjust=1000"],
  ...[`RuntimeDirectory=${RUNTIME_NAME}`, "RuntimeDirectoryMode=0700"],
  ...[`MemoryMax=${memoryBytes}`, "MemorySwapMax=0", "TasksMax=8192"],
  ...["CPUWeight=20", "CPUQuota=100%", "IOWeight=20", "RestrictRealtime=yes"],
  ...[
    "DevicePolicy=closed",
    ...["fuse", "kvm", "net/tun"].map((name) => `DeviceAllow=/dev/${name}`),
  ],
  "RestrictAddressFamilies=~AF_VSOCK",
  `CapabilityBoundingSet=~${DROPPED_CAPABILITIES.map((name) => `CAP_${name.toUpperCase()}`).join(" ")}`,
];
