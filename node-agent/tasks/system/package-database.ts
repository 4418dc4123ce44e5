/** What the system's package manager knows beyond the package index. */
import { existsSync } from "node:fs";
import { stat } from "node:fs/promises";
import type { PackageRelations } from "#model/protect/package-relations.ts";
import { DPKG } from "./dpkg-database.ts";
import { RPM } from "./rpm-database.ts";

export type PackageDatabase = {
  readonly installer: "apt-get" | "dnf";
  /** One of these files changes with every transaction. */
  readonly files: readonly string[];
  readRelations(): Promise<PackageRelations[]>;
  /** The packages of each path that is in one. */
  findOwners(paths: readonly string[]): Promise<Map<string, string[]>>;
  isOlder(version: string, other: string): Promise<boolean>;
};

/** Undefined if this node can install no packages. */
export const packageDatabase = (): PackageDatabase | undefined =>
  [DPKG, RPM].find(
    ({ installer, files }) => existsSync(`/usr/bin/${installer}`) && files.some(existsSync),
  );

/** Changes with every package transaction. */
export async function packageStamp(): Promise<number> {
  const times = (packageDatabase()?.files ?? []).map(
    async (file) => (await stat(file).catch(() => null))?.mtimeMs ?? 0,
  );
  return Math.max(0, ...(await Promise.all(times)));
}

export const findOwners = async (paths: readonly string[]): Promise<Map<string, string[]>> =>
  (paths.length > 0 && (await packageDatabase()?.findOwners(paths))) || new Map();
