import type { StreamCapability } from "#model/contract/agent/capabilities.ts";

export interface Pollable {
  readonly fd: number;
  /** A mask of POLLIN and POLLOUT, or 0 to skip polling. */
  readonly events: number;
  /** Poll for errors and hang-ups even while `events` is 0. */
  readonly isAlwaysWatched?: boolean;
  onReady(ready: number): void;
}

/** A socket after its handshake, with a key for each direction. */
export type Established = {
  readonly fd: number;
  readonly sendKey: Buffer;
  readonly receiveKey: Buffer;
  /** The capabilities that both ends have (hello.ts). */
  readonly capabilities: readonly StreamCapability[];
};
