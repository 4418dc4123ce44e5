import { setTimeout as sleep } from "node:timers/promises";

/** Polls a condition. An exception ends the wait. */
export async function until(
  holds: () => boolean | Promise<boolean>,
  what = String(holds),
  limitMs = 30_000,
): Promise<void> {
  const endMs = performance.now() + limitMs;
  while (!(await holds())) {
    if (performance.now() > endMs)
      throw new Error(`timed out after ${limitMs} ms waiting for ${what}`);
    await sleep(5);
  }
}
