import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { momentText } from "../view/format.ts";
import type { ActionPlan } from "./action-plan.ts";

const MINUTE_MS = 60_000;
/** The durations offered here. The CLI accepts any duration up to a week. */
export const DURATIONS: readonly {
  readonly text: string;
  readonly option: string;
  readonly ms: number;
}[] = [
  { text: "30 minutes", option: "30m", ms: 30 * MINUTE_MS },
  { text: "1 hour", option: "1h", ms: 60 * MINUTE_MS },
  { text: "2 hours", option: "2h", ms: 120 * MINUTE_MS },
  { text: "4 hours", option: "4h", ms: 240 * MINUTE_MS },
  { text: "8 hours", option: "8h", ms: 480 * MINUTE_MS },
  { text: "24 hours", option: "24h", ms: 1440 * MINUTE_MS },
];

export function planMaintenance(module: ModuleView): Partial<ActionPlan> {
  const { maintenance } = module;
  const replaced =
    maintenance === null
      ? []
      : [
          `This replaces the current maintenance window, which ends at ${momentText(maintenance.untilMs)}.`,
        ];
  return {
    level: "duration",
    sentences: [
      ...(module.configuration.mode === "mirror"
        ? [
            "Automatic actions are suspended: failover, checker actions and failback to the preferred node.",
            "If the primary fails, the service stays down until maintenance ends or you intervene.",
          ]
        : [
            "Checkers keep running, but failures are not recovered until maintenance ends or you intervene.",
          ]),
      "Manual commands still work. Maintenance ends automatically after the selected duration.",
      ...replaced,
    ],
  };
}

export function planMaintenanceEnd(module: ModuleView): Partial<ActionPlan> {
  return {
    blocked: module.maintenance === null ? "The module is not in maintenance." : null,
    sentences: ["Automatic actions resume immediately, including failover if no node is serving."],
  };
}
