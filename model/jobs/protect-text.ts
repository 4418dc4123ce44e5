/** How the CLI and the console present a protection plan. */
import type { ProtectionPlan } from "../contract/protect/protect.ts";
import { machineText } from "../machine/adoption/plan-text.ts";
import type { PlanLine, PlanText } from "../protect/plan-lines.ts";
import { unitsText } from "../units/plan/plan-text.ts";

export type PlanSection = { readonly title: string; readonly lines: readonly PlanLine[] };

const textOf = (plan: ProtectionPlan): PlanText =>
  plan.machine ? machineText(plan, plan.machine) : unitsText(plan);

/** Leaves out empty sections. */
export const planSections = (plan: ProtectionPlan): PlanSection[] =>
  Object.entries(textOf(plan).sections())
    .map(([title, lines]) => ({ title, lines }))
    .filter(({ lines }) => lines.length > 0);

export function planTitle({ name, template, primary, standby, values }: ProtectionPlan): string {
  const address = values["vip"] ? `, at ${values["vip"]}` : "";
  return `Module ${name} (template ${template}) on ${primary} and ${standby}${address}`;
}

export const planConsequences = (plan: ProtectionPlan): string[] => textOf(plan).consequences();
