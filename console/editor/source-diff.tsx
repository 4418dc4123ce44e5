import Box from "@cloudscape-design/components/box";
import SpaceBetween from "@cloudscape-design/components/space-between";
import * as tokens from "@cloudscape-design/design-tokens";
import { useMemo } from "react";
import type { ModuleSource } from "#model/contract/cluster/drafts.ts";
import { sourceChanges } from "./source-changes.ts";

const FRAME = {
  border: `1px solid ${tokens.colorBorderDividerDefault}`,
  borderRadius: "0.5rem",
  overflow: "hidden",
  fontFamily: tokens.fontFamilyMonospace,
  fontSize: "0.8rem",
  whiteSpace: "pre-wrap",
} as const;
const BACKGROUNDS: Readonly<Record<string, string>> = {
  "+": tokens.colorBackgroundStatusSuccess,
  "-": tokens.colorBackgroundStatusError,
  "@": tokens.colorBackgroundCellShaded,
};

interface SourceDiffProps {
  readonly before: ModuleSource;
  readonly after: ModuleSource;
}

export function SourceDiff({ before, after }: SourceDiffProps) {
  const changes = useMemo(() => sourceChanges(before, after), [before, after]);
  if (changes.length === 0) return <Box color="text-body-secondary">No differences.</Box>;
  return (
    <SpaceBetween size="s">
      {changes.map(({ title, lines }) => (
        <div key={title} className="any-text">
          <Box variant="awsui-key-label">{title}</Box>
          <div style={FRAME}>
            {lines.map((line, index) => (
              <div
                // biome-ignore lint/suspicious/noArrayIndexKey: lines repeat and never move
                key={index}
                style={{ paddingInline: "0.5rem", background: BACKGROUNDS[line.charAt(0)] }}
              >
                {line}
              </div>
            ))}
          </div>
        </div>
      ))}
    </SpaceBetween>
  );
}
