import { describe, expect, test } from "vitest";
import * as cron from "./cron-jobs.ts";

const TERMS = { users: ["shop"], paths: ["/var/lib/shop"], programs: ["shopctl"] };
const crontab = (text: string, user: string | null = null, isScript = false) => ({
  path: "/etc/cron.d/a",
  text,
  user,
  isScript,
});

describe("a job belongs to the application", () => {
  test.each([
    ["* * * * * shop true", [], true],
    ["@daily root tar -cf /backup.tar /var/lib/shop/orders", [], true],
    ["0 3 * * 1-5 root /usr/bin/shopctl vacuum", [], true],
    ["0 3 * * * root /root/nightly", ["#!/bin/sh\nshopctl dump"], true],
    ["0 3 * * * root /root/nightly", ["#!/bin/sh\n# shopctl dump"], false],
    ["0 3 * * * root du /var/lib/shopping", [], false],
  ])("%s with scripts %j: %s", (line, scripts, expected) => {
    expect(
      cron.jobsOf(crontab(line)).map((job) => cron.isApplicationJob(job, scripts, TERMS)),
    ).toEqual([expected]);
  });
});

test("a script with many paths on one line is read to its end", () => {
  const script = `#!/bin/sh\ntar cf out ${"/a ".repeat(20_000)}"x"${"\n".repeat(50_000)}shopctl`;
  const job = { line: 0, schedule: "@daily", user: "root", command: "/root/nightly" };
  expect(cron.isApplicationJob(job, [script], TERMS)).toBe(true);
});
