import type { Program } from "./program.ts";

/** Minimizes a failing program by removing ever smaller chunks of items (Zeller's ddmin). */
export async function shrink(
  program: Program,
  fails: (program: Program) => Promise<boolean>,
  shouldContinue: () => boolean,
): Promise<Program> {
  let { items } = program;
  for (let size = Math.ceil(items.length / 2); size >= 1 && shouldContinue();) {
    let isSmaller = false;
    for (let at = 0; at < items.length && shouldContinue();) {
      const rest = [...items.slice(0, at), ...items.slice(at + size)];
      if (await fails({ ...program, items: rest })) {
        items = rest;
        isSmaller = true;
      } else {
        at += size;
      }
    }
    if (size === 1 && !isSmaller) break;
    size = size === 1 ? 1 : Math.ceil(size / 2);
  }
  return { ...program, items };
}
