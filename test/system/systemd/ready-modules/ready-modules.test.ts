/** Each module template takes over an application with one command, and survives a power cut. */

// @module-tag part
import { describe, expect, test } from "vitest";
import { longUnless, shortOrLong } from "#model/testing/length.ts";
import type { Site } from "../../../site/site.ts";
import type { Application } from "./applications.ts";
import { createCommand, read, request, TEMPLATES, useApplication } from "./use-application.ts";

const WRITES = shortOrLong(3, 10);
/** In a release run, getting-started.test.ts and the `platforms` stage cut the power under these. */
const IN_OTHER_TESTS = ["postgresql", "mariadb", "redis", "mirror", "farm"];

async function checkMirror(site: Site, application: Application, write: string): Promise<void> {
  const acknowledged = ["0"];
  let attempts = 0;
  const writeUntilFailure = async (count: number): Promise<void> => {
    for (const end = attempts + count; attempts < end;) {
      const id = String(++attempts);
      if ((await request(site, write, id)) === null) return;
      acknowledged.push(id);
    }
  };
  const checkRecords = async (): Promise<void> => {
    expect((await read(site, application)).split(/\s+/)).toEqual(
      expect.arrayContaining(acknowledged),
    );
    const before = acknowledged.length;
    await writeUntilFailure(WRITES);
    expect(acknowledged).toHaveLength(before + WRITES);
  };
  await checkRecords();
  await Promise.all([writeUntilFailure(WRITES), site.powerOff("node1")]);
  await checkRecords();
  await site.boot("node1");
  await site.waitForHealth("app", "Protected");
  const start = `systemctl start ${application.unit}; systemctl show --value -p ActiveState ${application.unit}`;
  expect(await site.on("node1", start)).toBe("inactive");
  await site.cli("module switch app");
  await checkRecords();
  await site.cli("module stop app");
  await site.cli("module uninstall app --yes --confirm app");
  expect(await site.on("node1", start)).toBe("active");
}

async function checkFarm(site: Site, application: Application): Promise<void> {
  const serving = await read(site, application);
  await site.powerOff(serving);
  const survivor = await read(site, application);
  expect(survivor).not.toBe(serving);
  await site.waitForHealth("app", "Unprotected");
  await site.boot(serving);
  await site.waitForHealth("app", "Protected");
  await site.powerOff(survivor);
  expect(await read(site, application)).toBe(serving);
}

for (const template of TEMPLATES)
  describe(`the ${template} module`, longUnless(!IN_OTHER_TESTS.includes(template)), () => {
    const { site, application } = useApplication(template);
    const { write } = application;

    test("survives a power cut", async () => {
      await site.cli(createCommand(template, application));
      await site.waitForHealth("app", "Protected");
      await (write ? checkMirror(site, application, write) : checkFarm(site, application));
    });
  });
