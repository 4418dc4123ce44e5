import { rmSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod/mini";
import { Id } from "#model/contract/common.ts";
import { readRecord, syncDirectory, writeRecord } from "../../platform/atomic-file.ts";
import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import { host } from "../../platform/host.ts";

/**
 * `machine.json` records which machine last used this state directory. A different machine ID
 * reveals a cloned or moved disk. The agent must then take over the node's identity
 * (replace-node.ts) before it does anything else.
 */
export type HostRecord = {
  /** See `AgentRun` in model/quorum/incumbent.ts. */
  readonly generation: number;
  /** The agent must request a takeover from the control plane. The name is stored on disk. */
  readonly mustAsk: boolean;
};

const MachineFile = z.strictObject({
  format: z.literal(1),
  machineId: z.nullable(Id),
  generation: z.int().check(z.positive()),
  mustAsk: z.boolean(),
});

const pathOf = (stateDirectory: string): string => join(stateDirectory, "machine.json");

/** Reads the record. The first start on this disk creates it. */
export function openHostRecord(stateDirectory: string, machineId: string | null): HostRecord {
  const found = readRecord(pathOf(stateDirectory));
  const parsed = found.kind === "read" ? MachineFile.safeParse(found.value) : null;
  if (parsed === null || !parsed.success) {
    return writeHostRecord(stateDirectory, machineId, { generation: 1, mustAsk: false });
  }
  const { generation, mustAsk, machineId: last } = parsed.data;
  const isOtherMachine = last !== null && machineId !== null && last !== machineId;
  const record = { generation, mustAsk: mustAsk || isOtherMachine };
  if (isOtherMachine || machineId === null || last === machineId) return record;
  return writeHostRecord(stateDirectory, machineId, record);
}

/** Durable when it returns. */
export function writeHostRecord(
  stateDirectory: string,
  machineId: string | null,
  record: HostRecord,
): HostRecord {
  writeRecord(pathOf(stateDirectory), { format: 1, machineId, ...record });
  return record;
}

/** A separate file, because earlier releases reject a `machine.json` with another field. */
const shutdownPathOf = (stateDirectory: string): string => join(stateDirectory, "shutdown.json");

/** The instance id of the last agent that used this disk, if it stopped gracefully. */
export function readShutdown(stateDirectory: string): string | undefined {
  const found = readRecord(shutdownPathOf(stateDirectory));
  return found.kind === "read" ? Id.safeParse(found.value).data : undefined;
}

/** Call it with the agent's instance id after its last vote, and with null before its first. */
export function recordShutdown(stateDirectory: string, instanceId: string | null): void {
  try {
    if (instanceId !== null) writeRecord(shutdownPathOf(stateDirectory), instanceId);
    else {
      rmSync(shutdownPathOf(stateDirectory));
      syncDirectory(stateDirectory);
    }
  } catch {
    // A failed disk must not prevent a start or a stop. The next agent's first request voids a record.
  }
}

/** For Xen guests without the SMBIOS UUID (DMTF DSP0134, 7.2.1). */
const XEN_UUID = "/sys/hypervisor/uuid";
const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/**
 * The machine's SMBIOS UUID, which survives a reboot and differs on a clone. Null if there is none.
 * `/etc/machine-id` is unsuitable, because it is cloned with the disk.
 */
export function readMachineId(sources?: readonly string[]): string | null {
  const ids =
    sources === undefined
      ? [host.readFirmware("product_uuid"), readId(XEN_UUID)]
      : sources.map(readId);
  // All zeroes or all ones means that the manufacturer has set no UUID.
  return (
    ids.map((id) => id.toLowerCase()).find((id) => UUID.test(id) && !/^[0f-]+$/.test(id)) ?? null
  );
}

const readId = (path: string): string => readOrEmpty(path).trim();
