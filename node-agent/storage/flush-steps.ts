import { closeSync, fsync, fsyncSync, openSync } from "node:fs";
import { promisify } from "node:util";

/** File operations that yield each descriptor to be flushed, so the caller chooses how to wait. */
export type FlushSteps = Generator<number, void, void>;

export function runSync(steps: FlushSteps): void {
  for (let step = steps.next(); step.done !== true;) {
    try {
      fsyncSync(step.value);
    } catch (error) {
      step = steps.throw(error);
      continue;
    }
    step = steps.next();
  }
}

export async function runAsync(steps: FlushSteps): Promise<void> {
  for (let step = steps.next(); step.done !== true;) {
    step = await promisify(fsync)(step.value).then(
      () => steps.next(),
      (error: unknown) => steps.throw(error),
    );
  }
}

/** Opens a file or a directory, lets `change` write to it, and flushes it. */
export function* flushed(path: string, flags: string, change?: (fd: number) => void): FlushSteps {
  const fd = openSync(path, flags, 0o600);
  try {
    change?.(fd);
    yield fd;
  } finally {
    closeSync(fd);
  }
}
