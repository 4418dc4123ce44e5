import { whyData } from "#model/contract/status/events.ts";
import type { NodeId } from "#model/shared/ids.ts";
import type { ModuleState } from "#model/states/lifecycle.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import type { HeldAddress } from "../vip/virtual-address.ts";
import type { LifeCycleView, ScriptEvent } from "./life-cycle.ts";

export type ServiceEvent =
  | { readonly kind: "changed"; readonly view: LifeCycleView }
  /** The target state is reached, and no script is running. */
  | { readonly kind: "arrived"; readonly state: ModuleState }
  | { readonly kind: "script"; readonly event: ScriptEvent }
  | { readonly kind: "addressHeld"; readonly held: HeldAddress }
  | { readonly kind: "addressReleased"; readonly address: string }
  | {
      readonly kind: "resource";
      readonly name: string;
      readonly from: string;
      readonly to: string;
      readonly detail: string;
    }
  /** A rule requests a change of role, which only the owner may make. */
  | {
      readonly kind: "asked";
      readonly action: "stopstart" | "stop" | "swap";
      readonly reason: string;
    }
  | { readonly kind: "acted"; readonly action: string; readonly reason: string }
  /** A rule's action was skipped because of maintenance. */
  | { readonly kind: "heldBack"; readonly action: string; readonly reason: string }
  | { readonly kind: "blocked"; readonly blocker: string | null }
  /** `isAlarm`: clients may be affected now, and an operator must intervene. */
  | { readonly kind: "problem"; readonly text: string; readonly isAlarm?: true };

/** A farm passes epoch 0. */
type EventOrigin = { readonly nodeId: NodeId; readonly epoch: number };

/** The service events that only need to be logged. */
export type LoggedEvent = Extract<
  ServiceEvent,
  { kind: "script" | "addressHeld" | "addressReleased" | "problem" | "resource" }
>;

export function toModuleEvent(event: LoggedEvent, origin: EventOrigin): ModuleEvent {
  switch (event.kind) {
    case "script":
      return scriptEvent(event.event);
    case "addressHeld":
      return addressEvent("addressMoved", event.held.address, origin);
    case "addressReleased":
      return addressEvent("addressRemoved", event.address, origin);
    case "problem":
      return { kind: "decided", severity: event.isAlarm === true ? "C" : "E", text: event.text };
    case "resource":
      return {
        kind: "resourceChanged",
        severity: event.to === "down" ? "E" : "I",
        text: `Resource ${event.name} set to ${event.to}: ${event.detail}`,
        data: { resource: event.name, from: event.from, to: event.to, ...whyData(event.detail) },
      };
  }
}

function scriptEvent(event: ScriptEvent): ModuleEvent {
  const { script } = event.call;
  if (event.kind === "scriptStarted") {
    const text = `Script ${script} > ${event.ulog ?? "no log"}`;
    return { kind: "scriptStarted", severity: "S", text, data: { script } };
  }
  const exitCode = event.outcome.kind === "exited" ? event.outcome.code : null;
  const severity = exitCode === 0 ? "S" : "E";
  const result = event.error?.slice(script.length + 1) ?? `${event.outcome.kind} ${exitCode ?? ""}`;
  const text = `Script ${script} ended: ${result}`.trim();
  return {
    kind: "scriptEnded",
    severity,
    text,
    data: { script, exitCode, ...whyData(result.trim()) },
  };
}

function addressEvent(
  kind: "addressMoved" | "addressRemoved",
  address: string,
  { nodeId, epoch }: EventOrigin,
): ModuleEvent {
  const verb = kind === "addressMoved" ? "added on" : "removed from";
  const data = { address, toNode: nodeId, epoch };
  return { kind, severity: "S", text: `${address} ${verb} ${nodeId}`, data };
}

/** Logs an automatic action that maintenance suppressed, so operators see its trigger. */
export const heldBack = (action: string, reason: string): ModuleEvent => ({
  kind: "actionHeldBack",
  severity: "E",
  text: `Maintenance: skipped ${action}: ${reason}`,
  data: { action, ...whyData(reason) },
});

export const actionTaken = (action: string, reason: string): ModuleEvent => ({
  kind: "actionTaken",
  severity: "E",
  text: `Action ${action}: ${reason}`,
  data: { action, ...whyData(reason) },
});
