import Box from "@cloudscape-design/components/box";
import Spinner from "@cloudscape-design/components/spinner";
import type { TabsProps } from "@cloudscape-design/components/tabs";
import { lazy, Suspense } from "react";
import type { ModuleView } from "#model/contract/status/snapshot.ts";

const TABS = [
  {
    id: "backups",
    label: "Backups",
    isMirrorOnly: true,
    Tab: lazy(async () => ({
      default: (await import("../../backups/backups-tab.tsx")).BackupsTab,
    })),
  },
  {
    id: "charts",
    label: "Charts",
    isMirrorOnly: true,
    Tab: lazy(async () => ({ default: (await import("./charts-tab.tsx")).ChartsTab })),
  },
  {
    id: "checkers",
    label: "Checkers",
    isMirrorOnly: false,
    Tab: lazy(async () => ({ default: (await import("./checkers-tab.tsx")).CheckersTab })),
  },
  {
    id: "failovers",
    label: "Failovers",
    isMirrorOnly: true,
    Tab: lazy(async () => ({ default: (await import("./failovers-tab.tsx")).FailoversTab })),
  },
  {
    id: "availability",
    label: "Availability",
    isMirrorOnly: false,
    Tab: lazy(async () => ({ default: (await import("./availability-tab.tsx")).AvailabilityTab })),
  },
  {
    id: "logs",
    label: "Logs",
    isMirrorOnly: false,
    Tab: lazy(async () => ({ default: (await import("./logs-tab.tsx")).LogsTab })),
  },
] as const;

export const DIAGNOSTIC_TAB_IDS = TABS.map(({ id }) => id);

const LOADING = (
  <Box padding="l">
    <Spinner /> Loading…
  </Box>
);

export const diagnosticTabs = (module: ModuleView): TabsProps.Tab[] =>
  TABS.filter(({ isMirrorOnly }) => !isMirrorOnly || module.configuration.mode === "mirror").map(
    ({ id, label, Tab }) => ({
      id,
      label,
      content: (
        <Suspense fallback={LOADING}>
          <Tab module={module} />
        </Suspense>
      ),
    }),
  );
