/**
 * A *hold* is a tiny snapshot that keeps a backup and logs from expiring, because the set of a restore
 * builds on them. It is in the repository, since the other node applies the retention rules.
 */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { utcText } from "#model/shared/utc-text.ts";
import type { Restic } from "./restic.ts";

export type Hold = {
  readonly snapshotId: string;
  readonly nodeId: string;
  readonly backupId: string;
  readonly logIds: readonly string[];
};
type Snapshot = {
  readonly id: string;
  readonly hostname: string;
  readonly tags: readonly string[];
};

const tagOf = (moduleId: string): string => `mirrorfarm-hold=${moduleId}`;

export const holdsIn = (moduleId: string, snapshots: readonly Snapshot[]): Hold[] =>
  snapshots
    .filter(({ tags }) => tags.includes(tagOf(moduleId)))
    .map(({ id, hostname, tags }) => ({
      snapshotId: id,
      nodeId: hostname,
      backupId: tags.find((tag) => tag.startsWith("backup="))?.slice("backup=".length) ?? "",
      logIds: tags.flatMap((tag) => /^held-log=(.*)/.exec(tag)?.[1] ?? []),
    }));

export async function addHold(
  restic: Restic,
  moduleId: string,
  nodeId: string,
  backupId: string,
  logIds: readonly string[] = [],
): Promise<void> {
  const cwd = await restic.scratch(`hold-${moduleId}`);
  await writeFile(join(cwd, "hold"), backupId);
  // Backdated, so that restic's `latest` never selects it.
  const time = utcText(86_400_000).replace(" UTC", "");
  const tags = [
    `--tag=${tagOf(moduleId)}`,
    `--tag=backup=${backupId}`,
    ...logIds.map((id) => `--tag=held-log=${id}`),
  ];
  await restic.run(["backup", `--host=${nodeId}`, ...tags, "--force", "--time", time, "hold"], {
    cwd,
    stallMs: 30_000,
    isSerial: true,
  });
}
