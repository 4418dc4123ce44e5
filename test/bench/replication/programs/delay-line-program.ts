/**
 * Joins two tap devices and delays every frame, for kernels without netem. Segmentation offload stays
 * on, so that bulk transfers cost few calls. Exits when standard input closes.
 *
 *   node delay-line-program.ts TAP_A TAP_B MICROSECONDS COUNT_FILE
 *
 * COUNT_FILE holds the round trips so far, as a little-endian double.
 */
import { openSync, writeSync } from "node:fs";
import { read, write } from "../../../../node-agent/platform/linux/file.ts";
import { systemCall } from "../../../../node-agent/platform/linux/library.ts";
import { POLLIN } from "../../../../node-agent/platform/linux/poll.ts";
import { carriesTcpData, RoundTripCounter, type Side } from "../round-trips.ts";

const ioctl = systemCall<[number, number, Uint8Array]>("int ioctl(int, ulong, void *)");
const ioctlValue = systemCall<[number, number, number]>("int ioctl(int, ulong, ulong)");
const prctl = systemCall<[number, number]>("int prctl(int, ulong)");
const ppoll = systemCall<[Uint8Array, number, Uint8Array, null]>(
  "int ppoll(void *, ulong, void *, void *)",
);

const O_RDWR_NONBLOCK = 0o4002;
const TUNSETIFF = 0x400454ca;
const TUNSETOFFLOAD = 0x400454d0;
/** IFF_TAP, IFF_NO_PI, IFF_VNET_HDR. */
const TAP_FLAGS = 0x5002;
/** TUN_F_CSUM, TUN_F_TSO4, TUN_F_TSO6. */
const OFFLOADS = 0x7;
const PR_SET_TIMERSLACK = 29;
const VIRTIO_HEADER_BYTES = 10;
const FRAME_BYTES_MAX = 66_000;
const FRAMES_MAX = 512;
const PUBLISH_MS = 20;

type Frame = { readonly bytes: Uint8Array; length: number; dueMs: number; to: Side; hops: number };

function openTap(name: string): number {
  const fd = openSync("/dev/net/tun", O_RDWR_NONBLOCK);
  const request = Buffer.alloc(40);
  request.write(name);
  request.writeUInt16LE(TAP_FLAGS, 16);
  const result = ioctl(fd, TUNSETIFF, request) || ioctlValue(fd, TUNSETOFFLOAD, OFFLOADS);
  if (result < 0) throw new Error(`cannot open tap device ${name}: errno ${-result}`);
  return fd;
}

const [tapA = "", tapB = "", microseconds = "", countFile = ""] = process.argv.slice(2);
const delayMs = Number(microseconds) / 1000;
const taps = [openTap(tapA), openTap(tapB)] as const;
const countFd = openSync(countFile, "w");
const counter = new RoundTripCounter();
const queue: Frame[] = [];
/** A stack, so that the same few buffers stay in the CPU cache. */
const unused: Frame[] = [];
const polled = new Int32Array([taps[0], POLLIN, taps[1], POLLIN, 0, POLLIN]);
const polledBytes = new Uint8Array(polled.buffer);
const timeout = new Int32Array(4);
const timeoutBytes = new Uint8Array(timeout.buffer);
const isReady = (slot: number): boolean => (polled[slot * 2 + 1] ?? 0) >>> 16 !== 0;

function receive(from: Side): void {
  while (queue.length < FRAMES_MAX) {
    const frame = unused.pop() ?? {
      bytes: new Uint8Array(FRAME_BYTES_MAX),
      length: 0,
      dueMs: 0,
      to: 0,
      hops: 0,
    };
    frame.length = read(taps[from], frame.bytes, FRAME_BYTES_MAX);
    if (frame.length <= 0) {
      unused.push(frame);
      return;
    }
    frame.dueMs = performance.now() + delayMs;
    frame.to = from === 0 ? 1 : 0;
    const hasData = carriesTcpData(frame.bytes.subarray(VIRTIO_HEADER_BYTES, frame.length));
    frame.hops = hasData ? counter.sent(from) : 0;
    queue.push(frame);
  }
}

/** Returns the milliseconds until the next frame is due. */
function deliver(): number {
  for (let frame = queue[0]; frame !== undefined; frame = queue[0]) {
    const waitMs = frame.dueMs - performance.now();
    if (waitMs > 0) return waitMs;
    write(taps[frame.to], frame.bytes, frame.length);
    counter.delivered(frame.to, frame.hops);
    queue.shift();
    unused.push(frame);
  }
  return PUBLISH_MS;
}

prctl(PR_SET_TIMERSLACK, 1);
for (let publishAtMs = 0; !isReady(2);) {
  if (performance.now() >= publishAtMs) {
    writeSync(countFd, new Float64Array([counter.roundTrips]), 0, 8, 0);
    publishAtMs = performance.now() + PUBLISH_MS;
  }
  timeout[2] = deliver() * 1e6;
  ppoll(polledBytes, 3, timeoutBytes, null);
  if (isReady(0)) receive(0);
  if (isReady(1)) receive(1);
}
