/** Runs every case of cases/ on its disk setup. */
import { afterAll, beforeAll, describe, expect, TestRunner, test } from "vitest";
import { EXTRA, extraUnless } from "#model/testing/length.ts";
import { Actors } from "./calls/actors.ts";
import { DISK_SETUPS, type DiskKind } from "./disks.ts";
import { FAMILIES } from "./families.ts";
import { whyNotRun } from "./served-directory.ts";
import { type Findings, runSuite } from "./suite.ts";

const skipReason = whyNotRun();
const SUITE_MS_MAX = 900_000;
const KINDS = Object.keys(DISK_SETUPS) as DiskKind[];

describe.each(KINDS)(`on %s ${skipReason ?? ""}`, (diskKind) => {
  const families = FAMILIES.filter((family) => family.diskKinds.includes(diskKind));
  const cases = families
    .flatMap((family) => family.cases)
    .filter((testCase) => !testCase.isLong || TestRunner.matchesTags(EXTRA.tags));
  let actors: Actors | null = null;
  let findings: Findings = { byCase: [], faults: [] };

  beforeAll(async () => {
    if (skipReason !== null) return;
    actors = await Actors.start();
    findings = await runSuite(cases, { actors, diskKind });
  }, SUITE_MS_MAX);
  afterAll(() => actors?.kill());

  for (const family of families) {
    describe.skipIf(skipReason !== null)(family.title, () => {
      for (const testCase of family.cases)
        test(testCase.name, extraUnless(!testCase.isLong), () => {
          expect(findings.byCase[cases.indexOf(testCase)]).toEqual([]);
        });
    });
  }

  test.skipIf(skipReason !== null)(
    `no request ended in a fault: ${DISK_SETUPS[diskKind].description}`,
    () => {
      expect(findings.faults).toEqual([]);
    },
  );
});
