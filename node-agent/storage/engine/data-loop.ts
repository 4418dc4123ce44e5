/**
 * The loop of a module's data thread. One turn: wait in poll(2); take commands; read what the peer
 * sent; take finished fsyncs; handle requests of the mounts; send what came of it; let held
 * replies go. Nothing in a turn waits for anything else than poll, so that no tree and no peer
 * holds up another.
 */

import type { BootMs } from "#model/shared/ids.ts";
import type { LeaseCell } from "../../platform/lease-cell.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import { POLLERR, POLLIN } from "../../platform/linux/poll.ts";
import type { Poller } from "../../platform/linux/socket-port.ts";
import type { BlockingCalls, FuseService } from "../fuse/ports.ts";
import { LINGER_MS, type Sender } from "../stream/sender.ts";
import type { Acceptor } from "../transport/acceptor.ts";
import type { Pollable } from "../transport/pollable.ts";
import type { HungDisk } from "./hung-disk.ts";
import type { LeaseGate } from "./lease-gate.ts";
import type { CoreCommands } from "./loop-commands.ts";
import type { ToCore } from "./loop-messages.ts";
import type { PrimarySide } from "./primary-side.ts";
import type { SecondarySide } from "./secondary-side.ts";

/** Descriptors polled beside the trees: listener, connections without a hello, streams, wake-ups. */
const OTHER_SLOTS = 24;
const IDLE_MS = 100;
/** The lease may come back at any moment, and nobody wakes this thread for it. */
const HELD_MS = 2;
/** One that has been away for a while is looked for less often. */
const HELD_LONG_MS = 10;
const LONG_MS = 100;
const TICK_MS = 20;
const TIMES_MS = 100;
const REQUESTS_PER_TURN = 128;
/** Nothing else is polled while one mount is served, so a mount with neighbours gets less time. */
const TURN_MS = { alone: 2, shared: 0.5 };

/** Helper threads and how they wake the loop (BlockingPool). */
export interface BlockingWakeups extends BlockingCalls {
  readonly descriptor: number;
  handleReadable(): void;
}

/** What the agent's main thread says, and how it wakes the loop. */
export interface CoreInbox {
  /** Becomes readable when there is something to take, from the main thread or a resync's. */
  readonly wakeFd: number;
  /** Takes the wake-up back; what comes after it wakes anew. */
  clearWake(): void;
  take(): ToCore | null;
}

/** Everything that a turn works with, made by assemble-data-loop.ts. */
export type CoreParts = {
  readonly inbox: CoreInbox;
  /** A set of that many slots. */
  readonly newPoller: (slots: number) => Poller;
  readonly cell: LeaseCell;
  readonly gate: LeaseGate;
  readonly blocking: BlockingWakeups;
  readonly servers: readonly FuseService[];
  readonly sender: Sender;
  readonly primary: PrimarySide;
  readonly secondary: SecondarySide;
  readonly acceptor: Acceptor;
  readonly commands: CoreCommands;
  readonly hungDisk: HungDisk;
};

export class Core {
  readonly #parts: CoreParts;
  readonly #poll: Poller;
  readonly #slots: number;
  readonly #polled: Pollable[] = [];
  readonly #fixed: readonly Pollable[];
  readonly #devices: readonly Pollable[];
  #nowMs: BootMs;
  #tickedMs: BootMs = 0;
  #timesMs: BootMs = 0;
  #wasWindowFull = false;
  /** Something that could be polled is not: what holds it back (a lease, a pause) may end. */
  #isHeldBack = false;
  #heldSinceMs: BootMs | null = null;
  #armed = 0;

  constructor(parts: CoreParts) {
    this.#parts = parts;
    this.#nowMs = parts.gate.look(Number.POSITIVE_INFINITY);
    const { blocking, inbox, servers, newPoller } = parts;
    this.#slots = OTHER_SLOTS + servers.length;
    this.#poll = newPoller(this.#slots);
    this.#fixed = [
      { fd: inbox.wakeFd, events: POLLIN, onReady: () => this.#takeMessages() },
      {
        fd: blocking.descriptor,
        events: POLLIN,
        onReady: () => blocking.handleReadable(),
      },
    ];
    this.#devices = servers.map((server) => this.#device(server));
  }

  get nowMs(): BootMs {
    return this.#nowMs;
  }

  /** Serves until the `close` command. `rest` is awaited whenever nothing has come for a while. */
  async run(rest: () => Promise<void>): Promise<void> {
    const { cell, commands } = this.#parts;
    cell.watchDataThread(true);
    while (!commands.isClosed) {
      const timeoutMs = this.prepare();
      const ready = this.#poll.wait(timeoutMs, this.#armed);
      this.proceed(timeoutMs);
      if (ready === 0 && timeoutMs === IDLE_MS) await rest();
    }
    cell.watchDataThread(false);
  }

  /** The first half of a turn, up to the wait: says how long that may take. */
  prepare(): number {
    const { gate, sender } = this.#parts;
    this.#arm();
    gate.look(0);
    if (sender.isLingering) return LINGER_MS;
    if (gate.heldCount === 0 && !this.#isHeldBack) {
      this.#heldSinceMs = null;
      return IDLE_MS;
    }
    this.#heldSinceMs ??= this.#nowMs;
    return this.#nowMs - this.#heldSinceMs < LONG_MS ? HELD_MS : HELD_LONG_MS;
  }

  /** The second half, after a wait of at most `timeoutMs`. */
  proceed(timeoutMs: number): void {
    const { cell, gate, sender, primary, secondary, servers, hungDisk } = this.#parts;
    this.#nowMs = gate.beginTurn(timeoutMs);
    sender.nowMs = gate.runningMs;
    if (!hungDisk.isGivenUp) cell.countDataProgress();
    for (let slot = 0; slot < this.#armed; slot += 1) {
      const ready = this.#poll.ready(slot);
      if (ready !== 0) this.#polled[slot]?.onReady(ready);
    }
    if (!primary.isPaused) for (const server of servers) server.handleParked();
    if (this.#nowMs - this.#tickedMs >= TICK_MS) this.#tick();
    primary.flush();
    secondary.flush();
    gate.release();
    this.#openWindow();
  }

  /** Fills the poll set: wake-ups and the peer first, so that answers leave before new requests. */
  #arm(): void {
    const { primary, secondary, acceptor } = this.#parts;
    this.#armed = 0;
    this.#isHeldBack = false;
    for (const one of this.#fixed) this.#add(one);
    for (const one of primary.pollables) this.#add(one);
    this.#add(secondary.pollable);
    for (const one of acceptor.pollables) this.#add(one);
    for (const one of this.#devices) this.#add(one);
    while (this.#polled.length > this.#armed) {
      this.#polled.pop();
      this.#poll.set(this.#polled.length, -1, 0);
    }
  }

  #add(one: Pollable | null): void {
    if (one === null || this.#armed >= this.#slots) return;
    const { events } = one;
    if (events === 0) this.#isHeldBack = true;
    const isWatched = events !== 0 || one.isAlwaysWatched === true;
    this.#poll.set(this.#armed, isWatched ? one.fd : -1, events);
    this.#polled[this.#armed] = one;
    this.#armed += 1;
  }

  #device(server: FuseService): Pollable {
    const isWanted = (): boolean => server.wantsRequests && !this.#parts.primary.isPaused;
    const turnMs = this.#parts.servers.length > 1 ? TURN_MS.shared : TURN_MS.alone;
    let isGone = false;
    return {
      get fd() {
        return isGone ? -1 : server.device;
      },
      isAlwaysWatched: true,
      get events() {
        return !isGone && isWanted() ? POLLIN : 0;
      },
      onReady: (ready) => {
        // The kernel says so of a mount that was taken away, also while no request is wanted.
        let isLost = (ready & POLLERR) !== 0;
        if (!isLost && isWanted()) {
          const handled = server.handleReadable(REQUESTS_PER_TURN, turnMs);
          if (handled > 0) this.#parts.primary.requestCount += handled;
          isLost = handled === -ERRNO.ENODEV;
        }
        if (!isLost || isGone) return;
        isGone = true;
        this.#parts.commands.onDeviceGone();
      },
    };
  }

  #tick(): void {
    const { primary, secondary, acceptor, commands, servers, hungDisk } = this.#parts;
    this.#tickedMs = this.#nowMs;
    hungDisk.tick(this.#nowMs);
    acceptor.tick(this.#nowMs);
    primary.tick(this.#nowMs);
    secondary.tick(this.#nowMs);
    commands.tick(this.#nowMs);
    if (this.#nowMs - this.#timesMs < TIMES_MS || primary.isPaused) return;
    this.#timesMs = this.#nowMs;
    for (const server of servers) {
      server.flushTimes();
      server.tick?.();
    }
  }

  #openWindow(): void {
    const { sender, servers } = this.#parts;
    const isFull = sender.window.isFull;
    if (this.#wasWindowFull && !isFull) for (const server of servers) server.onWindowOpen();
    this.#wasWindowFull = isFull;
  }

  #takeMessages(): void {
    const { inbox, commands, primary, secondary } = this.#parts;
    inbox.clearWake();
    primary.drainWorker();
    secondary.drainWorker();
    for (let said = inbox.take(); said !== null; said = inbox.take()) commands.take(said);
  }
}
