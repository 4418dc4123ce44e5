/** An installed package, as the package manager's database describes it. */
export type PackageRelations = {
  readonly name: string;
  readonly section: string;
  readonly isManual: boolean;
  /** Names, including alternatives and virtual packages. */
  readonly depends: readonly string[];
  readonly recommends: readonly string[];
  readonly provides: readonly string[];
};
