/**
 * Starts routine requests a few per event loop turn, so that votes overtake them. Node accepts only
 * one connection per turn, so long turns would also keep a vote in the listen backlog.
 */

/** The requests of one turn share a database commit. */
const PER_TURN = 16;
const PER_URGENT_TURN = 2;

export class RoutineQueue {
  readonly #waitingMax: number;
  readonly #waiting: ((isAdmitted: boolean) => void)[] = [];
  #isUrgent = false;

  constructor(waitingMax: number) {
    this.#waitingMax = waitingMax;
  }

  /** Shortens the next turn, because a vote or a connection has arrived and more may follow. */
  giveWay(): void {
    this.#isUrgent = true;
  }

  /** Resolves when the request may run, or at once with false if the queue is full. */
  admit(): Promise<boolean> {
    if (this.#waiting.length >= this.#waitingMax) return Promise.resolve(false);
    if (this.#waiting.length === 0) setImmediate(() => this.#release());
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #release(): void {
    const count = this.#isUrgent ? PER_URGENT_TURN : PER_TURN;
    this.#isUrgent = false;
    for (const resolve of this.#waiting.splice(0, count)) resolve(true);
    if (this.#waiting.length > 0) setImmediate(() => this.#release());
  }
}
