import { lstatSync, type Stats } from "node:fs";

export const IMAGES = "/var/lib/containers/storage/overlay-images";
/** systemd recreates this directory at each reload. */
export const GENERATED_UNITS = "/run/systemd/generator";

/** Changes with the file, which need not be read for that. */
export const stampOf = (stats: Stats | undefined): string =>
  `${stats?.ino} ${stats?.size} ${stats?.ctimeMs}`;

/** Only for paths of the system's own disk, because it blocks. */
export const stampOfPaths = (paths: readonly string[]): string =>
  paths.map((path) => stampOf(lstatSync(path, { throwIfNoEntry: false }))).join();

/** Repeats the work that no stamp of a file triggers. */
export const hourStamp = (): number => Math.floor(performance.now() / 3_600_000);
