import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { BackupRig } from "./testing/backup-rig.ts";

const GUIDE = readFileSync(`${import.meta.dirname}/../../../docs/guides/backups.md`, "utf8");

test("the guide's commands for a trusted machine keep recent snapshots, whatever a compromised node adds", async () => {
  const rig = await BackupRig.create();
  const add = (age: string, tags: string): string =>
    rig.shell(
      `restic backup --host node1 --tag ${tags} --time "$(date -d '${age}' '+%F %T')" archive | grep -oP '\\w+(?= saved)'`,
    );
  const [archive, files] = ["mirrorfarm-archive=db", "mirrorfarm=db,files"];
  const expired = [add("10 days ago", archive), add("40 days ago", files)];
  const kept = [add("2 days ago", archive), add("20 days ago", files)];
  for (const age of ["1 minute ago", "1 year"]) for (const tags of [archive, files]) add(age, tags);
  const commands = GUIDE.match(/^restic forget .*/gm) ?? [];
  expect(commands).toHaveLength(2);
  rig.shell(commands.join("\n"));
  const left = rig.shell("ls repo/snapshots | cut -c1-8").split("\n");
  expect([...expired, ...kept].filter((id) => left.includes(id))).toEqual(kept);
}, 240_000);
