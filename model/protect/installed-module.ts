export type InstalledModule = {
  readonly id: string;
  /** With their suffixes. Empty, like `paths`, for a module on other nodes. */
  readonly units: readonly string[];
  readonly paths: readonly string[];
};
