import type { Site } from "../../../site/site.ts";

export const EVENTS = ["secondary lost", "primary lost", "agent reloaded"] as const;
/** A fault can also be tested with a reboot of the secondary, which must resync during the fault. */
export type Event = (typeof EVENTS)[number] | "secondary rebooted";

/** The context of one test: a fault combined with one event. */
export type TestCase = {
  readonly site: Site;
  readonly event: Event;
  /** The node that must serve after the event. It is never powered off. */
  readonly node: string;
  /** The other node. After a loss, it is still off during `repair`. */
  readonly peer: string;
};

/** A configuration change that a fault requires. It stays applied while consecutive faults share it. */
export type Setting = {
  apply(site: Site): Promise<unknown>;
  revert(site: Site): Promise<unknown>;
};

/** One failure of something that a node depends on. It is tested once with each event. */
export type DependencyFault = {
  readonly name: string;
  readonly setting?: Setting;
  inject(testCase: TestCase): Promise<unknown>;
  /** Ends the cause without touching Mirrorfarm. Also runs after a failed test. */
  repair(testCase: TestCase): Promise<unknown>;
  /** Restores the site's settings, once the pair has recovered. */
  cleanUp?(testCase: TestCase): Promise<unknown>;
  /** The message that appears in the status during the fault, and not after it. Null: the fault has no effect. */
  readonly statusMessage: RegExp | null;
  /** The fault keeps `node` from reporting, so the message appears in its `--local` status. */
  readonly isMessageLocal?: true;
  /** @default EVENTS */
  readonly events?: readonly Event[];
  /** After these events, service may wait for the repair. State the reason beside each use. */
  readonly waitsForRepair?: readonly Event[];
  /** The events of a release run besides "primary lost". */
  readonly releaseEvents?: readonly Event[];
  /** The event whose test belongs to the core. */
  readonly coreEvent?: Event;
};
