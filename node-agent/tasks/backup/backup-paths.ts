/** The paths of a backup, as the tags of its files' snapshot describe them. */
import { join } from "node:path";
import { isWithin } from "../../storage/fuse/mount-table.ts";
import type { OriginPath } from "../../storage/restore/origin.ts";

export type BackupPath = Omit<OriginPath, "bytes">;

/** restic splits a tag at commas, and trims it. */
const encode = (path: string): string => encodeURIComponent(path).replaceAll("%2F", "/");

function decode(text: string): string[] {
  try {
    return [decodeURIComponent(text)];
  } catch {
    return [];
  }
}

/** `stores`: the folders below which single files are stored. */
function describe(storedAt: string, stores: readonly string[]): BackupPath {
  const folder = stores.find((one) => isWithin(storedAt, one));
  if (folder === undefined) return { path: storedAt, kind: "directory", storedAt };
  return { path: storedAt.slice(folder.length), kind: "store", storedAt };
}

export function pathTags(directories: readonly string[], stores: string | undefined): string[] {
  const paths = directories.map((one) => describe(one, stores === undefined ? [] : [stores]));
  return [
    ...paths.map(({ path, kind }) => `${kind === "store" ? "file" : "directory"}=${encode(path)}`),
    ...(paths.some(({ kind }) => kind === "store") ? [`stores=${encode(stores ?? "")}`] : []),
  ];
}

/** `ownStores`: where this node stores single files. */
export function pathsOf(
  snapshot: { readonly tags: readonly string[]; readonly paths: readonly string[] },
  ownStores: string | undefined,
): BackupPath[] {
  const values = (name: string): string[] =>
    snapshot.tags.flatMap((tag) =>
      tag.startsWith(`${name}=`) ? decode(tag.slice(name.length + 1)) : [],
    );
  const [stores = ""] = values("stores");
  const tagged = [
    ...values("directory").map((path) => describe(path, [])),
    ...values("file").map((path) => describe(stores + path, [stores])),
  ];
  if (tagged.length > 0) return tagged;
  // Earlier releases wrote no such tags. restic has recorded each path below STATE/modules/NAME/view.
  return snapshot.paths.flatMap((mounted) => {
    const [, state, path] = /^(.*?)\/modules\/[^/]+\/view(\/.*)$/s.exec(mounted) ?? [];
    if (state === undefined || path === undefined) return [];
    return describe(path, [
      join("/", state, "files"),
      ...(ownStores === undefined ? [] : [ownStores]),
    ]);
  });
}
