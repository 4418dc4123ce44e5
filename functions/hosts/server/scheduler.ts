/** Spreads a listener's handshakes and routine requests over event loop turns, so that votes overtake them. */

/** The requests of one turn share a database commit. */
const PER_TURN = 16;
/** Node accepts one connection per turn, so turns stay empty while the listen backlog drains. */
const EMPTY_TURNS_MAX = 64;

/** Called with false if the queue is full. */
type Start = (isAdmitted: boolean) => void;

export class Scheduler {
  readonly #waitingMax: number;
  readonly #handshakes: Start[] = [];
  readonly #requests: Start[] = [];
  #isScheduled = false;
  #hasAccepted = false;
  #emptyTurns = 0;

  constructor(waitingMax: number) {
    this.#waitingMax = waitingMax;
  }

  /**
   * The newest connection goes first. In arrival order, an overloaded server would reach each one
   * after its vote has timed out, and the retries would sustain the overload.
   */
  admitHandshake(): Promise<boolean> {
    if (this.#handshakes.length >= this.#waitingMax) this.#handshakes.shift()?.(false);
    this.#hasAccepted = true;
    this.#schedule();
    return new Promise((resolve) => this.#handshakes.push(resolve));
  }

  admitRequest(): Promise<boolean> {
    if (this.#requests.length >= this.#waitingMax) return Promise.resolve(false);
    this.#schedule();
    return new Promise((resolve) => this.#requests.push(resolve));
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      if (this.#hasAccepted && this.#emptyTurns < EMPTY_TURNS_MAX) this.#emptyTurns += 1;
      else this.#release();
      this.#hasAccepted = false;
      this.#isScheduled = false;
      if (this.#handshakes.length + this.#requests.length > 0) this.#schedule();
    });
  }

  #release(): void {
    for (const start of this.#handshakes.splice(-PER_TURN)) start(true);
    for (const start of this.#requests.splice(0, PER_TURN)) start(true);
    this.#emptyTurns = 0;
  }
}
