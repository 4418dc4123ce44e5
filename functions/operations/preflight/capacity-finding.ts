/** Shows a control plane near its connection limit in `doctor` and its alert. It blocks no job. */
import type { Preflight, PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import type { ControlPlane } from "../../state/control-plane.ts";

export const capacityFindings = ({ load }: ControlPlane): PreflightFinding[] =>
  load?.warning ? [{ subject: "control plane capacity", outcome: "red", ...load.warning }] : [];

export function withCapacityFinding(preflight: Preflight, cp: ControlPlane): Preflight {
  const added = capacityFindings(cp);
  if (added.length === 0) return preflight;
  const text = `${preflight.text} The control plane is near its connection limit.`;
  return { ...preflight, text, outcome: "red", findings: [...preflight.findings, ...added] };
}
