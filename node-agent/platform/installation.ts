/**
 * In a Linux package, a process runs from its release's directory, which is deleted once it is unused
 * (packaging/README.md). So a path that outlives the process, as in a unit or a generated script,
 * must come from this file. Such a path leads to the release that is current when it is used.
 */
import { join, resolve } from "node:path";

const RELEASE = /\/releases\/\d[^/]*_[^/]{8}$/u;

export type Installation = {
  /** The directory that an upgrade keeps. */
  readonly root: string;
  /** The command that runs a program below `root`. */
  readonly node: string;
};

/** `ownRoot` has this process's files. The npm package, Windows and a checkout have no releases. */
export function findInstallation(ownRoot: string, execPath: string): Installation {
  if (execPath !== `${ownRoot}/libexec/node`) return { root: ownRoot, node: execPath };
  const root = ownRoot.replace(RELEASE, "");
  return { root, node: `${root}/bin/node` };
}

const OWN_ROOT = resolve(import.meta.dirname, "../..");
export const INSTALLATION = findInstallation(OWN_ROOT, process.execPath);
export const IS_IN_RELEASE = INSTALLATION.root !== OWN_ROOT;

/** `path` is one of this process's own files. */
export const installedPath = (path: string): string =>
  join(INSTALLATION.root, path.slice(OWN_ROOT.length));

/** The command that runs one of this process's programs from the then current release. */
export const installedCommand = (program: string): [string, string] => [
  INSTALLATION.node,
  installedPath(program),
];
