/** A protection plan as text of at most 100 columns. A remedy stays on one line, so that it can be copied. */
import type { PlanFinding, ProtectionPlan } from "#model/contract/protect/protect.ts";
import { planSections, planTitle } from "#model/jobs/protect-text.ts";
import { plain, toned } from "../shared/terminal.ts";

const COLUMNS = 100;
const SUBJECT_WIDTH_MAX = 40;

/** The first line begins with `prefix`, and the others with as many spaces. */
export function wrap(text: string, prefix = ""): string {
  const width = COLUMNS - prefix.length;
  const lines = plain(text).match(new RegExp(`\\S.{0,${width - 1}}(?= |$)|\\S+`, "gu")) ?? [];
  return prefix + lines.join(`\n${" ".repeat(prefix.length)}`);
}

function findingText(
  label: string,
  tone: "error" | "warning",
  { text, remedy }: PlanFinding,
): string {
  const cause = toned(tone, label) + wrap(text, `${label}: `).slice(label.length);
  return remedy === "" ? cause : `${cause}\n  -> ${plain(remedy)}`;
}

export const blockerText = (finding: PlanFinding): string =>
  findingText("blocker", "error", finding);

export function renderPlan(plan: ProtectionPlan, isVerbose: boolean): string {
  const sections = planSections(plan).flatMap(({ title, lines }) => {
    const widths = lines.map(({ subject }) => plain(subject).length);
    const width = Math.min(SUBJECT_WIDTH_MAX, Math.max(...widths));
    const indent = " ".repeat(width + 4);
    const rows = lines.flatMap(({ subject, detail, evidence }) => {
      const head = `  ${plain(subject).padEnd(width)}  `;
      return [
        ...(head.length > indent.length
          ? [head.trimEnd(), wrap(detail, indent)]
          : [wrap(detail, head)]),
        ...(isVerbose ? evidence.map((text) => wrap(text, `${indent}- `)) : []),
      ];
    });
    return ["", title, ...rows];
  });
  const warnings = plan.warnings.map((one) => findingText("warning", "warning", one));
  return [planTitle(plan), ...sections, "", ...warnings].join("\n");
}
