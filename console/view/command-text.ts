import { shellWord } from "#model/shared/shell-word.ts";

type OptionValue = string | number | boolean | readonly string[] | undefined;

function wordsOf([name, value]: [string, OptionValue]): string[] {
  if (value === undefined || typeof value === "boolean") return value ? [`--${name}`] : [];
  return [value].flat().flatMap((one) => [`--${name}`, `${one}`]);
}

/** A `mirrorfarm` command line. An option repeats for each item of a list, and `true` is a flag. */
export const commandText = (
  words: readonly string[],
  options: Readonly<Record<string, OptionValue>>,
): string =>
  ["mirrorfarm", ...words, ...Object.entries(options).flatMap(wordsOf)].map(shellWord).join(" ");
