/** The status sentence of a node, with the facts that other code must not read from its text. */
export type Explanation = {
  readonly reason: string;
  /** The reason asks the operator to choose a copy, by force-primary or `--data-from`. */
  readonly advice?: "force" | "dataFrom" | undefined;
};

export const advisingForce = (reason: string): Explanation => ({ reason, advice: "force" });

/** The control plane replaces this advice while a job has stopped the module. */
export const STOPPED_REASON = "stopped: start the module to rejoin";
