import { type Finding, listText } from "../../protect/findings.ts";

export const present = (...findings: readonly (Finding | false)[]): Finding[] =>
  findings.filter((one) => one !== false);

/** Nothing for an empty list. */
export const about = (
  items: readonly string[],
  describe: (list: string) => Finding,
): Finding | false => items.length > 0 && describe(listText([...new Set(items)]));
