/** The commands in a problem's remedy that the console offers as buttons. */
import type { PROBLEMS } from "./table.ts";

/** `switchBack` has no button: it marks a standby whose files a sync would replace with older ones. */
export type RemedyAction =
  "rehearse" | "dismiss" | "sync" | "add" | "ignore" | "upgrade" | "switchBack";

export const ACTIONS: Partial<Record<keyof typeof PROBLEMS, readonly RemedyAction[]>> = {
  standbyStartFailed: ["rehearse", "dismiss"],
  "fileNotReplicated: needs a mount": ["add"],
  "fileKeptOpen: needs a mount": ["add"],
  stateNotReplicated: ["add", "ignore"],
  "stateNotReplicated: container layer": ["ignore"],
  "stateNotReplicated: system path": ["ignore"],
  configurationDiffers: ["add", "ignore"],
  passwordDiffers: ["ignore"],
  standbyDiffers: ["sync"],
  "standbyDiffers: newer": ["sync", "switchBack"],
  primaryLacksFiles: ["sync"],
  systemDiffers: ["sync", "ignore"],
  "systemDiffers: newer": ["sync", "switchBack"],
  standbyNotCompared: ["sync"],
  cronJobDiffers: ["ignore"],
  cronJobHeld: ["ignore"],
  standbyJobPaused: ["ignore"],
  standbyJobUnguarded: ["ignore"],
  rehearsalFailed: ["rehearse"],
};
