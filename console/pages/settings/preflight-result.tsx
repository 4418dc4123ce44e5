import Box from "@cloudscape-design/components/box";
import StatusIndicator from "@cloudscape-design/components/status-indicator";
import type { AddressPreflight } from "#model/contract/cluster/address-drivers.ts";
import { byPosition } from "../../shell/by-position.tsx";

const INDICATORS = { green: "success", red: "error", unknown: "warning" } as const;
const ORDER = ["red", "unknown", "green"];

/** Invalid settings, or else the cloud's findings, worst first. */
export function PreflightResult({ preflight }: { readonly preflight: AddressPreflight }) {
  const { problems, findings } = preflight;
  return (
    <div className="any-text" role="status">
      {problems.length === 0 && (
        <StatusIndicator type="success">The settings are well-formed</StatusIndicator>
      )}
      {byPosition(problems, ({ text }) => (
        <div>
          <StatusIndicator type="error" wrapText>
            <span className="any-text">{text.replace(/^addressSettings\./, "")}</span>
          </StatusIndicator>
        </div>
      ))}
      {byPosition(
        findings.toSorted((a, b) => ORDER.indexOf(a.outcome) - ORDER.indexOf(b.outcome)),
        ({ subject, outcome, text, remedy }) => (
          <div>
            <StatusIndicator
              type={INDICATORS[outcome]}
              iconAriaLabel={INDICATORS[outcome]}
              wrapText
            >
              <span className="any-text">
                {subject}: {text}
              </span>
            </StatusIndicator>
            {remedy !== undefined && (
              <Box variant="small" display="block">
                Next step: {remedy}
              </Box>
            )}
          </div>
        ),
      )}
    </div>
  );
}
