/** Grows one machine's disk, by itself and on request, as far as both nodes have room. */
import type { GrowthSettings } from "#model/contract/jobs/growth.ts";
import type { DiskUse } from "#model/contract/status/machine.ts";
import { type GrowthLimit, needsGrowth, wantedBytes } from "#model/machine/disk-growth.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { bytesText } from "#model/shared/quantity-text.ts";

/** Each attempt starts a program, and asks the other node. */
const RETRY_MS = 30_000;

/** `largestBytes` is the largest image for which the node has room. */
export type ImageRoom = { readonly imageBytes: number; readonly largestBytes: number };

export type GrowerPorts = {
  readonly nodeId: string;
  readonly peerId: string;
  /** From the parameter `size_max`. */
  readonly bytesMax: number;
  nowMs(): number;
  ownRoom(): Promise<ImageRoom>;
  /** Rejects if the other node does not answer. */
  peerRoom(): Promise<ImageRoom>;
  grow(bytes: number): Promise<void>;
  log(text: string): void;
};

export class DiskGrower {
  /** Known only while the disk needs to grow. */
  limit: GrowthLimit | undefined;
  readonly #ports: GrowerPorts;
  #lastPeerRoom: ImageRoom | undefined;
  #retryAtMs = 0;
  #work: Promise<unknown> = Promise.resolve();

  constructor(ports: GrowerPorts) {
    this.#ports = ports;
  }

  /** Never rejects. */
  async observe(use: DiskUse): Promise<void> {
    if (!needsGrowth(use)) [this.limit, this.#retryAtMs] = [undefined, 0];
    else if (this.#ports.nowMs() >= this.#retryAtMs)
      await this.#inTurn(() => this.#growAsNeeded(use)).catch((error: unknown) =>
        this.#stopAt({ roomBytes: 0, cause: describeError(error) }),
      );
  }

  /** Rejects before any change if a node lacks the room. */
  growTo({ sizeBytes, isAlone }: GrowthSettings): Promise<string> {
    const { nodeId, peerId, ownRoom, peerRoom } = this.#ports;
    return this.#inTurn(async () => {
      const own = await ownRoom();
      if (sizeBytes < own.imageBytes)
        throw new Error(`The disk already has ${bytesText(own.imageBytes)}, and cannot shrink.`);
      const peer = await peerRoom().catch((error: unknown) => {
        if (isAlone) return own;
        throw new Error(
          `${peerId} has not reported its room (${describeError(error)}). Start or upgrade it, or add --alone if you know that it has enough.`,
        );
      });
      for (const [id, { largestBytes }] of [
        [nodeId, own],
        [peerId, peer],
      ] as const)
        if (sizeBytes > Math.max(largestBytes, own.imageBytes))
          throw new Error(
            `${id} has room for a disk of at most ${bytesText(largestBytes)}. Free space on it or enlarge its disk, or choose a smaller size.`,
          );
      await this.#grow(own, sizeBytes);
      return `The disk has ${bytesText(sizeBytes)}.`;
    });
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#work.then(work);
    this.#work = result.catch(() => undefined);
    return result;
  }

  async #growAsNeeded(use: DiskUse): Promise<void> {
    const { nodeId, peerId, bytesMax, ownRoom, peerRoom } = this.#ports;
    const own = await ownRoom();
    // A node that had no room still has none while it reboots.
    const peer = await peerRoom().catch(() => this.#lastPeerRoom);
    this.#lastPeerRoom = peer;
    const wanted = wantedBytes(use, peer !== undefined);
    if (wanted === 0) return;
    const { bytes, cause } = [
      { bytes: own.largestBytes, cause: `${nodeId} has no more room` },
      { bytes: peer?.largestBytes ?? Infinity, cause: `${peerId} has no more room` },
      { bytes: bytesMax, cause: `size_max is ${bytesText(bytesMax)}` },
    ].reduce((least, one) => (one.bytes < least.bytes ? one : least));
    const target = Math.min(wanted, bytes);
    await this.#grow(own, target);
    if (target < wanted) this.#stopAt({ roomBytes: Math.max(0, target - own.imageBytes), cause });
    else this.limit = undefined;
  }

  /** Runs also without new space, which completes a growth that a failover has interrupted. */
  async #grow({ imageBytes }: ImageRoom, bytes: number): Promise<void> {
    await this.#ports.grow(bytes);
    if (bytes > imageBytes)
      this.#ports.log(
        `the machine's disk has grown from ${bytesText(imageBytes)} to ${bytesText(bytes)}`,
      );
  }

  /** After a last, partial growth, the next observation finds the final figures. */
  #stopAt(limit: GrowthLimit): void {
    this.limit = limit;
    if (limit.roomBytes === 0) this.#retryAtMs = this.#ports.nowMs() + RETRY_MS;
  }
}
