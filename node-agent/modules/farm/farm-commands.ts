import type { NodeCommand } from "#model/contract/agent/commands.ts";
import type { FarmDecision, FarmEvent, FarmPhase } from "#model/farm/farm-state.ts";
import { MAINTENANCE_MS_DEFAULT, type Maintenance } from "#model/quorum/maintenance.ts";
import { untilText } from "#model/quorum/node/maintenance.ts";
import { done, failed, type Outcome, refused, unknown } from "../../platform/reports/outcome.ts";
import type { ApplicationMonitor } from "../lifecycle/application-monitor.ts";
import { awaitOutcome, startOutcome } from "../lifecycle/await-outcome.ts";
import { STEP_MS_MAX } from "../lifecycle/hosted-module.ts";

export interface FarmTarget {
  readonly phase: FarmPhase;
  readonly application: ApplicationMonitor;
  /** The reason for the last decision. */
  readonly why: string;
  readonly isFullyStopped: boolean;
  /** The module is being uninstalled, or the agent is shutting down. */
  readonly isLeaving: boolean;
  readonly maintenance: Maintenance | null;
  /** Called once a command has passed its checks. */
  onAccepted(kind: NodeCommand["kind"]): void;
  post(event: FarmEvent): Pick<FarmDecision, "refusal">;
  until(isTrue: () => boolean, limitMs: number): Promise<boolean>;
  /** Null ends the maintenance. Returns false, and changes nothing, if it cannot be saved. */
  setMaintenance(request: Pick<Maintenance, "id" | "forMs" | "by" | "reason"> | null): boolean;
}

export async function runFarmCommand(command: NodeCommand, farm: FarmTarget): Promise<Outcome> {
  const limitMs = Math.min(command.remainingMs, STEP_MS_MAX);
  if (farm.isLeaving && (command.kind === "start" || command.kind === "restart")) {
    return refused("the agent is shutting down: retry when it runs again");
  }
  switch (command.kind) {
    case "start":
    case "restart":
      return await run(command.kind, farm, limitMs);
    case "stop": {
      farm.application.acknowledge();
      farm.post({ kind: "stop" });
      farm.onAccepted("stop");
      const isStopped = await farm.until(() => farm.isFullyStopped, limitMs);
      return isStopped ? done("stopped") : unknown(`still stopping: ${farm.why}`);
    }
    case "drain": {
      const { refusal } = farm.post({ kind: "drain" });
      return refusal === null ? done(farm.why) : refused(refusal);
    }
    case "maintenance-on":
    case "maintenance-off":
      return setMaintenance(command, farm);
    default:
      return refused(`${command.kind} applies only to mirror modules: a farm has no primary`);
  }
}

/** Succeeds only when the application is up. */
async function run(kind: "start" | "restart", farm: FarmTarget, limitMs: number): Promise<Outcome> {
  const { refusal } = farm.post({ kind });
  if (refusal !== null) return refused(refusal);
  farm.onAccepted(kind);
  const { application } = farm;
  application.acknowledge();
  return await awaitOutcome(farm, limitMs, {
    outcome() {
      // Until the drain ends, the status is that of the application that is to be restarted.
      if (farm.phase === "draining") return null;
      const outcome = startOutcome(application, farm.why);
      if (outcome?.outcome === "failed" || farm.phase === "up") return outcome;
      return farm.phase === "stopped" ? failed(farm.why) : null;
    },
    progress: () => (farm.phase === "waiting" ? null : application.progress),
    why: () => farm.why,
  });
}

function setMaintenance(command: NodeCommand, farm: FarmTarget): Outcome {
  const { kind, operationId: id, actor: by, forMs = MAINTENANCE_MS_DEFAULT, reason = "" } = command;
  const isOn = kind === "maintenance-on";
  if (!isOn && farm.maintenance === null) return done("the module is not in maintenance");
  if (!farm.setMaintenance(isOn ? { id, forMs, by, reason } : null)) {
    return failed("cannot save the maintenance setting: check this node's disk");
  }
  return done(farm.maintenance === null ? "maintenance ended" : untilText(farm.maintenance));
}
