/** Compares a replicated path as the application will see it with the source of its data. */

export type PathOutline =
  | { readonly type: "missing" | "special file" }
  /** `inode` includes the device. */
  | { readonly type: "file"; readonly bytes: number; readonly inode: string }
  | { readonly type: "directory"; readonly names: readonly string[] };

/** Continues a sentence about the path. Null if the application finds all that the source had. */
export function outlineDifference(source: PathOutline, seen: PathOutline): string | null {
  if (source.type === "missing") return null;
  if (seen.type !== source.type)
    return `is ${seen.type === "missing" ? "" : "a "}${seen.type}, but its source is a ${source.type}`;
  if (source.type === "file" && seen.type === "file") {
    // The source file itself may have been appended to since.
    const hasGrown = seen.inode === source.inode && seen.bytes > source.bytes;
    if (hasGrown || seen.bytes === source.bytes) return null;
    return `has ${seen.bytes} bytes, but its source has ${source.bytes}`;
  }
  if (source.type !== "directory" || seen.type !== "directory") return null;
  const names = new Set(seen.names);
  const lost = source.names.find((name) => !names.has(name));
  return lost === undefined ? null : `lacks ${JSON.stringify(lost)}, which its source has`;
}
