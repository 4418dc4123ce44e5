import { expect } from "vitest";
import type { Site } from "./site.ts";
import { eventually } from "./use-site.ts";

type Choices = {
  /** Selects among alternative commands. By default, all commands run in the printed order. */
  readonly only?: string;
  /** Replaces words in capitals, such as NODE. */
  readonly fill?: Readonly<Record<string, string>>;
};

/** Waits for the problem in `mirrorfarm status`, runs its printed commands, and expects it to end. */
export async function followRemedy(
  site: Site,
  problem: RegExp,
  { only = "", fill = {} }: Choices = {},
): Promise<void> {
  let line: string | undefined;
  const read = async (): Promise<string | undefined> => {
    line = (await site.cli("status"))
      .split("\n")
      .find((one) => /^\S+: .* -> /.test(one) && problem.test(one));
    return line;
  };
  await eventually(read).toEqual(expect.stringContaining(only));
  const steps = [...(line ?? "").matchAll(/`(mirrorfarm [^`]+)`(?: on (node\d+))?/g)].filter(
    ([step]) => step.includes(only),
  );
  expect(steps, line).not.toEqual([]);
  for (const [, printed = "", machine = "control"] of steps) {
    const command = printed.replace(/\b[A-Z]+\b/g, (word) => fill[word] ?? word);
    const { code, stderr } = await site.tryOn(machine, command);
    const confirmation = /add (--yes --confirm [\w-]+)/.exec(stderr)?.[1];
    if (confirmation === undefined) expect(code, `${command}\n${stderr}`).toBe(0);
    else await site.on(machine, `${command} ${confirmation}`);
  }
  await eventually(read).toBeUndefined();
}
