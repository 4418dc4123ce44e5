/** The paths of a backup, as the tags of its files' snapshot describe them. */
import { join } from "node:path";
import { replicatedPathsOf } from "#model/module/contents.ts";
import { parseReplicatedDirectory } from "#model/module/directory.ts";
import { Macros } from "#model/module/macros.ts";
import { loadModule } from "#model/module-file/load-module.ts";
import { isWithin } from "../../storage/fuse/mount-table.ts";
import type { OriginPath } from "../../storage/restore/origin.ts";

export type BackupPath = Omit<OriginPath, "bytes">;
type Snapshot = { readonly tags: readonly string[]; readonly paths: readonly string[] };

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

/** The module's paths, in which the variables of a node's environment are not yet expanded. */
export async function declarationsIn(archive: Uint8Array): Promise<string[]> {
  const module = await loadModule(archive, { allowLoopback: true });
  return module.ok ? replicatedPathsOf(module.value.config) : [];
}

/** `declarations` are in the order of `directories`. */
export function pathTags(
  directories: readonly string[],
  stores: string | undefined,
  declarations: readonly string[] = [],
): string[] {
  const paths = directories.map((one) => describe(one, stores === undefined ? [] : [stores]));
  return [
    ...paths.map(({ path, kind }) => `${kind === "store" ? "file" : "directory"}=${encode(path)}`),
    ...paths.flatMap(({ path }, index) => {
      const declared = declarations[index] ?? path;
      return declared === path ? [] : `declared=${encode(path)}=${encode(declared)}`;
    }),
    ...(paths.some(({ kind }) => kind === "store") ? [`stores=${encode(stores ?? "")}`] : []),
  ];
}

/** Keeps the recorded path unless the declaration gives a valid one in this environment. */
function onThisNode(
  saved: BackupPath,
  tags: readonly string[],
  environment: ReadonlyMap<string, string>,
): BackupPath {
  const prefix = `declared=${encode(saved.path)}=`;
  const [declared] = tags.flatMap((tag) =>
    tag.startsWith(prefix) ? decode(tag.slice(prefix.length)) : [],
  );
  const expanded = declared === undefined ? null : new Macros(environment).expand(declared);
  if (expanded === null || expanded.unresolved.length > 0) return saved;
  const path = parseReplicatedDirectory(expanded.text);
  return path.ok ? { ...saved, path: path.value } : saved;
}

/** A restore joins these paths to its own folders, which `..` would leave. */
const isContained = ({ storedAt }: BackupPath): boolean =>
  storedAt.startsWith("/") && !storedAt.split("/").includes("..");

/** `ownStores`: where this node stores single files. `environment`: its values for `%X%`. */
export function pathsOf(
  snapshot: Snapshot,
  ownStores: string | undefined,
  environment: ReadonlyMap<string, string> = new Map(),
): BackupPath[] {
  return recordedPaths(snapshot, ownStores)
    .filter(isContained)
    .map((one) => onThisNode(one, snapshot.tags, environment));
}

function recordedPaths(snapshot: Snapshot, ownStores: string | undefined): BackupPath[] {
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
