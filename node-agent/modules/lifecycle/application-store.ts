import * as z from "zod/mini";

export const ApplicationRecord = z.object({
  format: z.literal(1),
  /** The first error of the last start. `isCurrent` until the script's role ends. */
  failure: z.nullable(
    z.object({
      script: z.string(),
      text: z.string(),
      isCurrent: z.boolean(),
      /** The scripts that failed themselves; a checker or a timeout adds none. */
      failedScripts: z.optional(z.array(z.string())),
      /** The application has not been up on this node since, not even in a rehearsal. */
      isUnresolved: z.optional(z.boolean()),
    }),
  ),
  /** The start scripts have ended, and the checkers have not passed yet. */
  isStarting: z.optional(z.boolean()),
  /** Why the module stopped itself. */
  stopCause: z.nullable(z.string()),
  /** When the module last left WAIT, in clock ticks since boot. */
  startedAtTicks: z.number(),
  /** The application's start was not recorded: `startedAtTicks` is the time of adoption. */
  isInherited: z.optional(z.boolean()),
  /** The systemd units that the start scripts started. */
  units: z.array(z.string()),
  suspensions: z.optional(
    z.array(z.object({ target: z.string(), untilMs: z.nullable(z.number()) })),
  ),
  /** `safekit boot on|off`, which applies to `boot="ignore"`. */
  boot: z.optional(z.enum(["on", "off"])),
  /** `<vip scriptcontrol>`: the scripts have not enabled traffic. */
  isTrafficDisabled: z.optional(z.boolean()),
  /** The times of recent automatic reboots. */
  rebootsMs: z.optional(z.array(z.number())),
  /** An `UnreachableMark` (model/health/probe-switchover.ts). */
  unreachable: z.optional(z.enum(["recent", "expired"])),
  /** The last successful probe between this node and its peer, in either direction. */
  probeAnswered: z.optional(z.object({ peer: z.string(), version: z.number(), epoch: z.number() })),
});
export type ApplicationRecord = z.infer<typeof ApplicationRecord>;

export const NEW_APPLICATION_RECORD: ApplicationRecord = {
  format: 1,
  failure: null,
  stopCause: null,
  startedAtTicks: 0,
  units: [],
};

/** The state of a module's application that must survive an agent reload. */
export interface ApplicationStore {
  readonly record: ApplicationRecord;
  update(change: Partial<ApplicationRecord>): void;
}
