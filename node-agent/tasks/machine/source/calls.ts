/** Calls the methods of objects at the other end of an authenticated connection. */
import type { Duplex } from "node:stream";
import { deserialize, serialize } from "node:v8";
import { describeError } from "#model/shared/describe-error.ts";
import { describeFailure } from "../../../storage/tree/tree.ts";
import type { Remote } from "../copier/copier.ts";

const LENGTH_BYTES = 4;
const MESSAGE_BYTES_MAX = 2 ** 29;
const PING_MS = 2_000;
/** A slow disk can block either end's only thread. */
const SILENCE_MS_MAX = 120_000;

type Message =
  | { readonly id: number; readonly target: string; readonly method: string; args: unknown[] }
  | { readonly id: number; readonly value?: unknown; readonly error?: string }
  | null;

export class Calls {
  readonly closed: Promise<void>;
  heardAtMs = performance.now();
  readonly #socket: Duplex;
  readonly #peer: string;
  readonly #targets: Readonly<Record<string, object>>;
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>();
  #lastId = 0;
  /** Of the message whose body is awaited. */
  #length: number | null = null;

  /** `peer` names the other end in errors. It may call the methods of `targets`. */
  constructor(socket: Duplex, peer: string, targets: Readonly<Record<string, object>> = {}) {
    this.#socket = socket;
    this.#peer = peer;
    this.#targets = targets;
    const pings = setInterval(() => {
      if (performance.now() > this.heardAtMs + SILENCE_MS_MAX) socket.destroy();
      else this.#send(null);
    }, PING_MS);
    socket.on("readable", () => this.#receive()).on("error", () => undefined);
    this.closed = new Promise((resolve) => socket.on("close", resolve)).then(() => {
      clearInterval(pings);
      for (const { reject } of this.#pending.values()) reject(this.#lost());
    });
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed;
  }

  close(): void {
    this.#socket.destroy();
  }

  remote<T>(target: string): Remote<T> {
    const call = (method: string, args: unknown[]): Promise<unknown> => {
      if (!this.isOpen) return Promise.reject(this.#lost());
      const answer = Promise.withResolvers();
      this.#lastId += 1;
      this.#pending.set(this.#lastId, answer);
      this.#send({ id: this.#lastId, target, method, args });
      return answer.promise;
    };
    const get =
      (_: object, method: string) =>
      (...args: unknown[]): Promise<unknown> =>
        call(method, args);
    return new Proxy({}, { get }) as Remote<T>;
  }

  #lost(): Error {
    return new Error(`the connection to ${this.#peer} is lost`);
  }

  #send(message: Message): void {
    if (!this.isOpen) return;
    const [length, body] = [Buffer.alloc(LENGTH_BYTES), serialize(message)];
    length.writeUInt32BE(body.length);
    this.#socket.cork();
    this.#socket.write(length);
    this.#socket.write(body);
    this.#socket.uncork();
  }

  #receive(): void {
    this.heardAtMs = performance.now();
    try {
      for (;;) {
        const wanted = this.#length ?? LENGTH_BYTES;
        if (wanted > MESSAGE_BYTES_MAX) throw new Error("a message is too long");
        const bytes: Buffer | null = this.#socket.read(wanted);
        if (bytes?.length !== wanted) return;
        const isLength = this.#length === null;
        this.#length = isLength ? bytes.readUInt32BE() : null;
        if (!isLength) void this.#handle(deserialize(bytes));
      }
    } catch (error) {
      this.#socket.destroy(new Error(describeError(error)));
    }
  }

  async #handle(message: Message): Promise<void> {
    if (message === null) return;
    const { id } = message;
    if (!("target" in message)) {
      if (message.error === undefined) this.#pending.get(id)?.resolve(message.value);
      else this.#pending.get(id)?.reject(new Error(`${this.#peer}: ${message.error}`));
      this.#pending.delete(id);
      return;
    }
    try {
      const target = this.#targets[message.target] ?? {};
      const value = await Reflect.apply(Reflect.get(target, message.method), target, message.args);
      this.#send({ id, value });
    } catch (error) {
      this.#send({ id, error: describeFailure(error) });
    }
  }
}
