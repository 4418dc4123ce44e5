/** A blocking `RecordChannel` over an encrypted connection, for the resync thread. */

import { err, ok, type Result } from "#model/shared/result.ts";
import { linuxNetwork } from "../../platform/linux/network.ts";
import { POLLIN, POLLOUT, PollSet } from "../../platform/linux/poll.ts";
import { type ConnectFailure, Connector, type ConnectorOptions } from "./connector.ts";
import type { Established } from "./pollable.ts";
import { ChannelClosed, type RecordChannel } from "./record-channel.ts";
import { type ConnectionLost, SealedConnection } from "./sealed-connection.ts";

const SEND_MS_MAX = 30_000;
const CONNECT_MS_MAX = 10_000;
const CANCEL_POLL_MS = 100;

export class SealedChannel implements RecordChannel {
  readonly #connection: SealedConnection;
  readonly #poll = new PollSet(1);
  readonly #isCancelled: () => boolean;
  #isClosed = false;

  constructor(established: Established, isCancelled: () => boolean) {
    const { fd, sendKey, receiveKey } = established;
    this.#connection = new SealedConnection(linuxNetwork, fd, sendKey, receiveKey);
    this.#isCancelled = isCancelled;
  }

  send(record: Uint8Array): void {
    let result = this.#open().send(record);
    for (let waitedMs = 0; ; waitedMs += CANCEL_POLL_MS) {
      if (!result.ok) this.#fail(result.error.reason);
      if (!this.#connection.wantsWrite) return;
      if (waitedMs > SEND_MS_MAX) this.#fail("timed out sending to the peer");
      this.#wait(POLLOUT, CANCEL_POLL_MS);
      result = this.#connection.flush();
    }
  }

  receive(timeoutMs: number): Uint8Array | null {
    const connection = this.#open();
    let record = this.#next((take) => connection.takeBuffered(take));
    for (let leftMs = timeoutMs; record === null;) {
      this.#open();
      const waitMs = Math.min(leftMs, CANCEL_POLL_MS);
      if (this.#wait(POLLIN, waitMs)) record = this.#next((take) => connection.read(take));
      else if (leftMs <= waitMs) return null;
      else leftMs -= waitMs;
    }
    return record;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#connection.close();
  }

  /** Returns a view into the receive buffer. */
  #next(from: (take: (record: Buffer) => boolean) => Result<void, ConnectionLost>): Buffer | null {
    const records: Buffer[] = [];
    const read = from((record) => {
      records.push(record);
      return false;
    });
    const [record = null] = records;
    if (!read.ok && record === null) this.#fail(read.error.reason);
    return record;
  }

  #open(): SealedConnection {
    if (this.#isClosed) throw new ChannelClosed("closed");
    if (this.#isCancelled()) this.#fail("cancelled");
    return this.#connection;
  }

  #wait(events: number, timeoutMs: number): boolean {
    this.#poll.set(0, this.#connection.fd, events);
    return this.#poll.wait(timeoutMs) > 0;
  }

  #fail(reason: string): never {
    this.close();
    throw new ChannelClosed(reason);
  }
}

/** Returns the connection, or the last failure after a timeout. */
export function connectBlocking(
  options: Omit<ConnectorOptions, "onConnected" | "network">,
  nowMs: () => number,
): Result<Established, ConnectFailure> {
  const poll = new PollSet(1);
  let established: Established | null = null;
  const connector = new Connector({
    ...options,
    network: linuxNetwork,
    onConnected: (found) => {
      established = found;
    },
  });
  const deadlineMs = nowMs() + CONNECT_MS_MAX;
  while (nowMs() < deadlineMs) {
    connector.tick(nowMs());
    poll.set(0, connector.fd, connector.events);
    if (poll.wait(CANCEL_POLL_MS / 4) > 0) connector.onReady();
    if (established !== null) return ok(established);
  }
  connector.close();
  return err(connector.lastFailure);
}
