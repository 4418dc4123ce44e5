import type { PlanFinding } from "../contract/protect/protect.ts";

export type Finding = PlanFinding & { readonly isBlocker: boolean };

const finding =
  (isBlocker: boolean) =>
  (code: string, text: string, remedy: string): Finding => ({
    isBlocker,
    code,
    text: text.slice(0, 1000),
    remedy: remedy.slice(0, 1000),
  });

export const blocker = finding(true);
export const warning = finding(false);

const NAMES_MAX = 8;

export function listText(names: readonly string[]): string {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "";
  return names.slice(0, NAMES_MAX).join(", ") + more;
}

export type NodePair = { readonly primary: string; readonly standby: string };
