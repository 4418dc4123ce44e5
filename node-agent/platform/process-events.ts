/**
 * The kernel's records of forks, executions, exits and new cgroups (perf_event_open(2)). The kernel
 * overwrites the oldest records, so no process waits and the reader may ignore them for any time.
 */
import { close as closeInBackground } from "node:fs";
import { memoryAt, numberedSystemCall, systemCall } from "./linux/library.ts";
import { MAP_SHARED, mmapCall } from "./linux/shared-memory.ts";
import { onlineCpus } from "./proc/host-state.ts";

/** `atMs` is CLOCK_MONOTONIC. */
export type ProcessEvent = { readonly atMs: number; readonly processId: number } & (
  | { readonly kind: "fork" | "exit"; readonly parentId: number }
  | { readonly kind: "name" | "cgroup"; readonly text: string }
);

/** For each CPU: about 500 processes. */
const RING_BYTES = 64 * 1024;
/** PERF_RECORD_*. */
const KINDS: Record<number, ProcessEvent["kind"]> = {
  3: "name",
  4: "exit",
  7: "fork",
  19: "cgroup",
};
/** The bits of struct perf_event_attr. */
const FLAG = { comm: 9n, task: 13n, sampleId: 18n, clock: 25n, backward: 27n, cgroup: 32n };
const ATTRIBUTE_BYTES = 96;
const PERF_TYPE_SOFTWARE = 1;
const PERF_COUNT_SW_DUMMY = 9n;
const PERF_SAMPLE_TID_TIME = 0x2n | 0x4n;
const PERF_FLAG_FD_CLOEXEC = 8;
const CLOCK_MONOTONIC = 1;
const PROT_READ = 1;
/** `data_head` in struct perf_event_mmap_page. */
const HEAD_OFFSET = 1024;
const HEADER_BYTES = 8;
/** Each record ends with a process id, a thread id and a time. */
const TRAILER_BYTES = 16;
/** A record may be half written before the head moves. The largest holds a path. */
const RECORD_BYTES_MAX = 4096 + 64;

const openCall = numberedSystemCall<
  [attributes: Uint8Array, processId: number, cpu: number, group: number, flags: number]
>({ x64: 298, arm64: 241 }, "const void *, long, long, long, ulong");
const munmapCall = systemCall<[address: number, bytes: number]>("int munmap(ulong, ulong)");
const pageBytesCall = systemCall<[]>("int getpagesize()");

type Ring = {
  readonly fd: number;
  readonly address: number;
  readonly bytes: number;
  /** The low word of the position of the newest record, which decreases. */
  readonly head: Uint32Array;
  readonly data: Buffer;
  lastHead: number;
};

export class ProcessEvents {
  /** Empty without CAP_SYS_ADMIN. */
  #rings = onlineCpus().flatMap((cpu) => openRing(cpu) ?? []);

  /** The events since the last call, oldest first, of the processes in this PID namespace. */
  take(): { events: ProcessEvent[]; isComplete: boolean } {
    const events: ProcessEvent[] = [];
    let isComplete = true;
    for (const ring of this.#rings) {
      const head = Atomics.load(ring.head, 0);
      const added = (ring.lastHead - head) >>> 0;
      if (added === 0) continue;
      ring.lastHead = head;
      const start = head % RING_BYTES;
      const parts = [ring.data.subarray(start), ring.data.subarray(0, start)];
      const copy = Buffer.concat(parts, Math.min(added, RING_BYTES));
      const overwritten = ((head - Atomics.load(ring.head, 0)) >>> 0) + RECORD_BYTES_MAX;
      const intact = copy.subarray(0, Math.max(0, RING_BYTES - overwritten));
      if (intact.length < added) isComplete = false;
      parseRecords(intact, events);
    }
    return { events: events.sort((a, b) => a.atMs - b.atMs), isComplete };
  }

  close(): void {
    for (const { fd, address, bytes } of this.#rings) {
      munmapCall(address, bytes);
      // The kernel waits for a grace period before it releases the event.
      closeInBackground(fd, () => undefined);
    }
    this.#rings = [];
  }
}

function openRing(cpu: number): Ring | null {
  const { cgroup, ...basic } = FLAG;
  const open = (flags: readonly bigint[]): number =>
    openCall(attributesOf(flags), -1, cpu, -1, PERF_FLAG_FD_CLOEXEC);
  let fd = open([...Object.values(basic), cgroup]);
  // Records of cgroups need Linux 5.7.
  if (fd < 0) fd = open(Object.values(basic));
  if (fd < 0) return null;
  const pageBytes = pageBytesCall();
  const bytes = pageBytes + RING_BYTES;
  // A read-only mapping selects overwriting.
  const address = mmapCall(null, bytes, PROT_READ, MAP_SHARED, fd, 0);
  if (address < 0) {
    closeInBackground(fd, () => undefined);
    return null;
  }
  const memory = memoryAt(address, bytes);
  const head = new Uint32Array(memory, HEAD_OFFSET, 1);
  return { fd, address, bytes, head, data: Buffer.from(memory, pageBytes), lastHead: 0 };
}

function attributesOf(flags: readonly bigint[]): Buffer {
  const attributes = Buffer.alloc(ATTRIBUTE_BYTES);
  const bits = flags.reduce((sum, bit) => sum | (1n << bit), 0n);
  attributes.writeUInt32LE(PERF_TYPE_SOFTWARE, 0);
  attributes.writeUInt32LE(ATTRIBUTE_BYTES, 4);
  attributes.writeBigUInt64LE(PERF_COUNT_SW_DUMMY, 8);
  attributes.writeBigUInt64LE(PERF_SAMPLE_TID_TIME, 24);
  attributes.writeBigUInt64LE(bits, 40);
  attributes.writeInt32LE(CLOCK_MONOTONIC, 92);
  return attributes;
}

function parseRecords(bytes: Buffer, events: ProcessEvent[]): void {
  for (let at = 0, end = 0; at + HEADER_BYTES <= bytes.length; at = end) {
    end = at + bytes.readUInt16LE(at + 6);
    if (end < at + HEADER_BYTES + TRAILER_BYTES || end > bytes.length) return;
    const kind = KINDS[bytes.readUInt32LE(at)];
    // A cgroup's record names its creator only in the trailer.
    const idAt = kind === "cgroup" ? end - TRAILER_BYTES : at + HEADER_BYTES;
    const processId = bytes.readInt32LE(idAt);
    const hasParent = kind === "fork" || kind === "exit";
    const isThread = bytes.readInt32LE(idAt + (hasParent ? 8 : 4)) !== processId;
    if (kind === undefined || processId <= 0 || isThread) continue;
    const atMs = (bytes.readUInt32LE(end - 4) * 2 ** 32 + bytes.readUInt32LE(end - 8)) / 1e6;
    if (hasParent) events.push({ kind, atMs, processId, parentId: bytes.readInt32LE(idAt + 4) });
    else {
      const text = bytes.toString("utf8", at + 16, bytes.indexOf(0, at + 16));
      events.push({ kind, atMs, processId, text });
    }
  }
}
