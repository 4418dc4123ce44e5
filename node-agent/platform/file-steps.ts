/** File operations that are written once, and run either on the calling thread or in the pool. */
import * as fs from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";

/** Performs the next call in the pool. If the step is not awaited, that call is synchronous. */
type Step = () => Promise<void>;
export type FileSteps<T> = Generator<Step, T, void>;

export function runStepsSync<T>(steps: FileSteps<T>): T {
  for (let next = steps.next(); ; next = steps.next()) {
    if (next.done === true) return next.value;
  }
}

export async function runSteps<T>(steps: FileSteps<T>): Promise<T> {
  for (let next = steps.next(); ; next = steps.next()) {
    if (next.done === true) return next.value;
    await next.value();
  }
}

function step<A extends readonly unknown[], T>(
  sync: (...args: A) => T,
  inPool: (...args: NoInfer<A>) => Promise<T>,
): (...args: A) => FileSteps<T> {
  return function* (...args: A): FileSteps<T> {
    let result = (): T => sync(...args);
    yield async () => {
      const [settled] = await Promise.allSettled([inPool(...args)]);
      result = (): T => {
        if (settled.status === "rejected") throw settled.reason;
        return settled.value;
      };
    };
    return result();
  };
}

/** Null if the steps fail with this error code. */
export function* unless<T>(code: string, steps: FileSteps<T>): FileSteps<T | null> {
  try {
    return yield* steps;
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === code) return null;
    throw error;
  }
}

/** Names are returned in latin1, which keeps their bytes. */
export const steps = {
  open: step((path: fs.PathLike, flags: number) => fs.openSync(path, flags), promisify(fs.open)),
  stat: step(
    (path: fs.PathLike) => fs.statSync(path),
    (path) => fs.promises.stat(path),
  ),
  lstat: step(
    (path: fs.PathLike) => fs.lstatSync(path),
    (path) => fs.promises.lstat(path),
  ),
  readlink: step(
    (path: fs.PathLike) => fs.readlinkSync(path, "latin1"),
    (path) => fs.promises.readlink(path, "latin1"),
  ),
  readdir: step(
    (path: fs.PathLike) => fs.readdirSync(path, "latin1"),
    (path) => fs.promises.readdir(path, "latin1"),
  ),
  mkdir: step(
    (path: fs.PathLike, mode: number) => fs.mkdirSync(path, mode),
    (path, mode) => fs.promises.mkdir(path, mode),
  ),
  sleep: step(
    (ms: number): unknown => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms),
    (ms) => delay(ms),
  ),
};
