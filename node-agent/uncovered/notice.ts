/** What a data process reports about its own copy, for events and status. */
export type CopyNotice =
  /** `expected`: the number of entries at the previous check, or 0. */
  | { readonly kind: "checkProgress"; readonly checked: number; readonly expected: number }
  | { readonly kind: "checkEnded" }
  | { readonly kind: "changesFound"; readonly count: number; readonly paths: readonly string[] }
  | {
      readonly kind: "setAside";
      readonly count: number;
      readonly paths: readonly string[];
    }
  | { readonly kind: "noRoom"; readonly path: string; readonly folder: string };
