import { basename, join } from "node:path";

/**
 * The replicated directory that holds the copy of a single file. Its path does not depend on the
 * module's name, so that a backup can be restored into another module.
 */
export const storeOf = (moduleFolder: string, path: string): string =>
  join(moduleFolder, "..", "..", "files", path);

/** The file whose store this directory is; null for any other directory. */
export function fileOfStore(moduleFolder: string, directory: string): string | null {
  const root = storeOf(moduleFolder, "");
  return directory.startsWith(`${root}/`) ? directory.slice(root.length) : null;
}

/** Replaces the store of each of these files in a message with the path that the application uses. */
export function withFilePaths(text: string, moduleFolder: string, files: Iterable<string>): string {
  let result = text;
  // One path may begin with another.
  for (const file of [...files].sort((a, b) => b.length - a.length)) {
    const store = storeOf(moduleFolder, file);
    for (const internal of [join(store, basename(file)), store])
      result = result.replaceAll(internal, () => file);
  }
  return result;
}
