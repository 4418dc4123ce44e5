import type { MachineSurvey, SourceSurvey } from "../../contract/protect/machine.ts";
import type { PlanRequest } from "../../contract/protect/protect.ts";
import type { NodePair } from "../../protect/findings.ts";
import type { InstalledModule } from "../../protect/installed-module.ts";

export type MachineInput = {
  readonly request: PlanRequest;
  readonly name: string;
  readonly nodes: NodePair;
  /** That of the standby is undefined if no VM has joined as that node. */
  readonly surveys: {
    readonly primary: MachineSurvey;
    readonly standby: MachineSurvey | undefined;
  };
  readonly source: SourceSurvey;
  readonly modules: readonly InstalledModule[];
  /** What the module's address driver allows. */
  readonly delivery: "arp" | "cloud" | "inboundOnly";
};

export const ROLES = ["primary", "standby"] as const;
