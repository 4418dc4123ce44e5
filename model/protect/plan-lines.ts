import type { ProtectionPlan } from "../contract/protect/protect.ts";

export type PlanLine = {
  readonly subject: string;
  readonly detail: string;
  readonly evidence: readonly string[];
};
export type Sections = Record<string, readonly PlanLine[]>;

/** The parts of a plan's text that differ between a machine and units. */
export type PlanText = {
  sections(): Sections;
  /** The effects that the operator confirms. */
  consequences(): string[];
};

const NAMES_MAX = 24;

/** A whole system must fit one screen, so a line lists many names. Its evidence has them all. */
export function listLine(subject: string, names: readonly string[], suffix = ""): PlanLine[] {
  const short = [
    ...new Set(names.map((name) => name.replace(/\.(?:service|socket|timer|path)$/u, ""))),
  ];
  const more = short.length > NAMES_MAX ? ` and ${short.length - NAMES_MAX} more` : "";
  const detail = short.slice(0, NAMES_MAX).join(", ") + more + suffix;
  const evidence = short.join() === names.join() && more === "" ? [] : [names.join(", ")];
  return names.length === 0 ? [] : [{ subject, detail, evidence }];
}

/** Undefined if the control plane does not offer the modes. */
export const syncModeOf = ({ values, replication }: ProtectionPlan): string | undefined =>
  values["sync"] ?? replication?.defaultSync;
