import type { EventKind } from "#model/contract/status/events.ts";

/** An event without its time and ID. `decided` is a general message, `scriptSaid` a script's. */
export type ModuleEvent = {
  readonly kind: EventKind | "decided" | "scriptSaid";
  readonly severity: "C" | "E" | "U" | "S" | "I" | "D";
  readonly text: string;
  readonly data?: Readonly<Record<string, string | number | boolean | null>>;
};

/** Emits an event without data. */
export type EmitEvent = (
  kind: ModuleEvent["kind"],
  severity: ModuleEvent["severity"],
  text: string,
) => void;
