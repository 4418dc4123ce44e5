/** A cluster on AWS with its own bucket, under a self-hosted control plane. */
// @module-tag extra
import { expect, test } from "vitest";
import { eventually } from "../../site/use-site.ts";
import { Guide } from "./guide.ts";
import { useCloud } from "./use-cloud.ts";

const cloud = useCloud("npm");

test("a dropped table is restored from the bucket that --backup creates", async () => {
  const { workstation } = cloud;
  await cloud.startServer();
  const output = await new Guide("cloud-projects", cloud).follow("Add a bucket for backups");
  const sql = cloud.sqlClient(output);
  let saved: readonly string[] = [];
  await sql.underLoad(async () => {
    saved = sql.acknowledged;
    await workstation.type("mirrorfarm backup now db");
  });
  const { host, password } = cloud.connectionIn(output);
  await workstation.type(`psql postgresql://app:${password}@${host} -c 'DROP TABLE commits'`);
  expect(await sql.verify()).toBe(false);
  await workstation.type("mirrorfarm backup restore db");
  sql.rewind(saved);
  await eventually(() => sql.verify()).toBe(true);
});
