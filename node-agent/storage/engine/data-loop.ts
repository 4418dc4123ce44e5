/**
 * The loop of a module's data thread. Each turn waits in poll(2), and then handles commands, the
 * peer's messages, completed fsyncs and FUSE requests, sends the resulting operations, and releases
 * held replies. Only poll(2) blocks, so that no mount or peer delays another.
 */

import type { BootMs } from "#model/shared/ids.ts";
import type { LeaseCell } from "../../platform/lease-cell.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import { POLLERR, POLLIN } from "../../platform/linux/poll.ts";
import type { Poller } from "../../platform/linux/socket-port.ts";
import type { BlockingCalls, FuseService } from "../fuse/ports.ts";
import type { Sender } from "../stream/sender.ts";
import type { Acceptor } from "../transport/acceptor.ts";
import type { Pollable } from "../transport/pollable.ts";
import type { HungDisk } from "./hung-disk.ts";
import type { LeaseGate } from "./lease-gate.ts";
import type { LoopCommands } from "./loop-commands.ts";
import type { ToDataThread } from "./loop-messages.ts";
import type { PrimarySide } from "./primary-side.ts";
import type { SecondarySide } from "./secondary-side.ts";

/** Poll slots besides the mounts': the listener, pending handshakes, streams and wake-ups. */
const OTHER_SLOTS = 24;
const IDLE_MS = 100;
/** Poll interval while replies are held: a renewed lease does not wake this thread. */
const HELD_MS = 2;
/** Poll interval once replies have been held for `LONG_MS`. */
const HELD_LONG_MS = 10;
const LONG_MS = 100;
const TICK_MS = 20;
const FLUSH_TIMES_MS = 100;
const REQUESTS_PER_TURN = 128;
/** Nothing else is polled while one mount is served, so each of several mounts gets less time. */
const TURN_MS = { alone: 2, shared: 0.5 };

export interface BlockingWakeups extends BlockingCalls {
  readonly descriptor: number;
  handleReadable(): void;
}

export interface LoopInbox {
  /** Becomes readable when the main thread or a resync thread has sent a message. */
  readonly wakeFd: number;
  /** Resets `wakeFd`. A later message makes it readable again. */
  clearWake(): void;
  take(): ToDataThread | null;
}

export type LoopDependencies = {
  readonly inbox: LoopInbox;
  readonly newPoller: (slots: number) => Poller;
  readonly cell: LeaseCell;
  readonly gate: LeaseGate;
  readonly blocking: BlockingWakeups;
  readonly servers: readonly FuseService[];
  readonly sender: Sender;
  readonly primary: PrimarySide;
  readonly secondary: SecondarySide;
  readonly acceptor: Acceptor;
  readonly commands: LoopCommands;
  readonly hungDisk: HungDisk;
};

export class DataLoop {
  readonly #deps: LoopDependencies;
  readonly #poll: Poller;
  readonly #slots: number;
  readonly #polled: Pollable[] = [];
  readonly #wakeups: readonly Pollable[];
  readonly #devices: readonly Pollable[];
  #nowMs: BootMs;
  #tickedMs: BootMs = 0;
  #timesFlushedMs: BootMs = 0;
  #wasWindowFull = false;
  /** A descriptor is left out of the poll set until a lease returns or a pause ends. */
  #isHeldBack = false;
  #heldSinceMs: BootMs | null = null;
  #slotsInUse = 0;

  constructor(dependencies: LoopDependencies) {
    this.#deps = dependencies;
    this.#nowMs = dependencies.gate.readClock(Number.POSITIVE_INFINITY);
    const { blocking, inbox, servers, newPoller } = dependencies;
    this.#slots = OTHER_SLOTS + servers.length;
    this.#poll = newPoller(this.#slots);
    this.#wakeups = [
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

  /** Serves until the `close` command. Awaits `yieldToEventLoop` after each idle turn. */
  async run(yieldToEventLoop: () => Promise<void>): Promise<void> {
    const { cell, commands } = this.#deps;
    cell.watchDataThread(true);
    while (!commands.isClosed) {
      const timeoutMs = this.prepare();
      const ready = this.#poll.wait(timeoutMs, this.#slotsInUse);
      this.proceed(timeoutMs);
      if (ready === 0 && timeoutMs === IDLE_MS) await yieldToEventLoop();
    }
    cell.watchDataThread(false);
  }

  /** The part of a turn before poll(2). Returns the timeout for it. */
  prepare(): number {
    const { gate, sender } = this.#deps;
    this.#fillPollSet();
    gate.readClock(0);
    if (gate.heldCount === 0 && !this.#isHeldBack) {
      this.#heldSinceMs = null;
      return sender.lingerLeftMs ?? IDLE_MS;
    }
    this.#heldSinceMs ??= this.#nowMs;
    return this.#nowMs - this.#heldSinceMs < LONG_MS ? HELD_MS : HELD_LONG_MS;
  }

  /** The part of a turn after a poll(2) of at most `timeoutMs`. */
  proceed(timeoutMs: number): void {
    const { cell, gate, sender, primary, secondary, servers, hungDisk } = this.#deps;
    this.#nowMs = gate.beginTurn(timeoutMs);
    sender.nowMs = gate.runningMs;
    if (!hungDisk.isGivenUp) cell.countDataProgress();
    for (let slot = 0; slot < this.#slotsInUse; slot += 1) {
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

  /** Fills the poll set. Wake-ups and the peer come first, so that replies precede new requests. */
  #fillPollSet(): void {
    const { primary, secondary, acceptor } = this.#deps;
    this.#slotsInUse = 0;
    this.#isHeldBack = false;
    for (const pollable of this.#wakeups) this.#add(pollable);
    for (const pollable of primary.pollables) this.#add(pollable);
    this.#add(secondary.pollable);
    for (const pollable of acceptor.pollables) this.#add(pollable);
    for (const pollable of this.#devices) this.#add(pollable);
    while (this.#polled.length > this.#slotsInUse) {
      this.#polled.pop();
      this.#poll.set(this.#polled.length, -1, 0);
    }
  }

  #add(pollable: Pollable | null): void {
    if (pollable === null || this.#slotsInUse >= this.#slots) return;
    const { events } = pollable;
    if (events === 0) this.#isHeldBack = true;
    const isWatched = events !== 0 || pollable.isAlwaysWatched === true;
    this.#poll.set(this.#slotsInUse, isWatched ? pollable.fd : -1, events);
    this.#polled[this.#slotsInUse] = pollable;
    this.#slotsInUse += 1;
  }

  #device(server: FuseService): Pollable {
    const acceptsRequests = (): boolean => server.wantsRequests && !this.#deps.primary.isPaused;
    const turnMs = this.#deps.servers.length > 1 ? TURN_MS.shared : TURN_MS.alone;
    let isUnmounted = false;
    return {
      get fd() {
        return isUnmounted ? -1 : server.device;
      },
      isAlwaysWatched: true,
      get events() {
        return !isUnmounted && acceptsRequests() ? POLLIN : 0;
      },
      onReady: (ready) => {
        // The kernel signals a removed mount with POLLERR, even while no request is wanted.
        let isLost = (ready & POLLERR) !== 0;
        if (!isLost && acceptsRequests()) {
          const handled = server.handleReadable(REQUESTS_PER_TURN, turnMs);
          if (handled > 0) this.#deps.primary.requestCount += handled;
          isLost = handled === -ERRNO.ENODEV;
        }
        if (!isLost || isUnmounted) return;
        isUnmounted = true;
        this.#deps.commands.onDeviceGone();
      },
    };
  }

  #tick(): void {
    const { primary, secondary, acceptor, commands, servers, hungDisk } = this.#deps;
    this.#tickedMs = this.#nowMs;
    hungDisk.tick(this.#nowMs);
    acceptor.tick(this.#nowMs);
    primary.tick(this.#nowMs);
    secondary.tick(this.#nowMs);
    commands.tick(this.#nowMs);
    if (this.#nowMs - this.#timesFlushedMs < FLUSH_TIMES_MS || primary.isPaused) return;
    this.#timesFlushedMs = this.#nowMs;
    for (const server of servers) {
      server.flushTimes();
      server.tick?.();
    }
  }

  #openWindow(): void {
    const { sender, servers } = this.#deps;
    const isFull = sender.window.isFull;
    if (this.#wasWindowFull && !isFull) for (const server of servers) server.onWindowOpen();
    this.#wasWindowFull = isFull;
  }

  #takeMessages(): void {
    const { inbox, commands, primary, secondary } = this.#deps;
    inbox.clearWake();
    primary.drainWorker();
    secondary.drainWorker();
    for (let message = inbox.take(); message !== null; message = inbox.take())
      commands.take(message);
  }
}
