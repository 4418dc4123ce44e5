/** Decides what `cluster create --cloud` does with the project of an earlier attempt. Pure. */

export interface SavedProjectFacts {
  /** The control plane does not know the cluster yet. */
  readonly isNew: boolean;
  /** How the options differ from the project's, such as "with other settings". */
  readonly difference: string | undefined;
  /** The user has dropped an option since the earlier attempt, and so wants its default. */
  readonly omitsOption: boolean;
  readonly isWriteOnly: boolean;
}

export type SavedProjectAction =
  | { readonly kind: "keep" }
  /** Keep the project, and repeat the checks of the cloud account. */
  | { readonly kind: "recheck" }
  | { readonly kind: "rewrite" }
  | { readonly kind: "refuse"; readonly difference: string };

export interface SavedProjectDecision {
  /** Null if the deployment does not matter, which saves running the deployment tool. */
  readonly ifUndeployed: SavedProjectAction | null;
  /** For a project that is deployed, or may be. It is never rewritten. */
  readonly otherwise: SavedProjectAction;
}

export function decideSavedProject(facts: SavedProjectFacts): SavedProjectDecision {
  const { isNew, difference, omitsOption, isWriteOnly } = facts;
  const otherwise: SavedProjectAction =
    difference === undefined ? { kind: "keep" } : { kind: "refuse", difference };
  if (!isNew) return { ifUndeployed: null, otherwise };
  if (difference !== undefined) return { ifUndeployed: { kind: "rewrite" }, otherwise };
  if (isWriteOnly) return { ifUndeployed: null, otherwise };
  return { ifUndeployed: { kind: omitsOption ? "rewrite" : "recheck" }, otherwise };
}
