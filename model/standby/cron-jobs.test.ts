import { describe, expect, test } from "vitest";
import * as cron from "./cron-jobs.ts";

const IF = cron.conditionOf("shop");
const TERMS = { users: ["shop"], paths: ["/var/lib/shop"], programs: ["shopctl"] };
const crontab = (text: string, user: string | null = null, isScript = false) => ({
  path: "/etc/cron.d/a",
  text,
  user,
  isScript,
});

function claim(given: cron.Crontab): cron.Crontab {
  const jobs = cron.jobsOf(given).filter((job) => cron.isApplicationJob(job, [], TERMS));
  return { ...given, text: cron.withConditions(given, jobs, "shop") };
}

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

describe("the condition", () => {
  test.each([
    [
      crontab("MAILTO=a\n*/5\t* * * *  shop  run %x\n1 * * * * root other"),
      `MAILTO=a\n*/5\t* * * *  shop  ${IF} run %x\n1 * * * * root other`,
    ],
    [crontab("@hourly run\n", "shop"), `@hourly ${IF} run\n`],
    [crontab("#!/bin/bash\nshopctl\n", null, true), `#!/bin/bash\n${IF}\nshopctl\n`],
  ])("is added once, and its removal restores the text: %#", (given, expected) => {
    expect(claim(claim(given)).text).toBe(expected);
    expect(cron.withoutConditions(expected, "shop")).toBe(given.text);
  });

  test.each([
    crontab("# * * * * * shop run\n@reboot shop run\n"),
    crontab(`* * * * * shop ${cron.conditionOf("other")} run`),
    crontab("#!/usr/bin/python3\nshopctl\n", null, true),
  ])("is not added to $text", (given) => {
    expect(claim(given)).toEqual(given);
  });
});

describe("the peer's copy", () => {
  const shared = (given: cron.Crontab) => [cron.sharedPart(claim(given), "shop") ?? []].flat();

  test("names the owner of a user's crontab, whatever its command begins with", () => {
    expect(shared(crontab("PATH=/x\n* * * * * root run\n", "shop"))).toMatchObject([
      { text: `PATH=/x\n* * * * * shop ${IF} root run\n` },
    ]);
  });

  test("leaves out other jobs, and those that this node has itself", () => {
    const peer = shared(
      crontab("A=1\n* * * * * shop one\n* * * * * shop two\n* * * * * root other\n"),
    );
    const own = shared(crontab("*  * * * * one\n", "shop"));
    expect(cron.compareJobs(peer, own, []).missing).toMatchObject([
      { text: `A=1\n* * * * * shop ${IF} two\n` },
    ]);
    expect(cron.compareJobs(peer, peer, []).missing).toEqual([]);
  });

  test("does not bring back a job that both nodes had and one has edited, and the other reports it", () => {
    const [old, edited] = [
      shared(crontab("@daily shop old\n")),
      shared(crontab("@daily shop new\n")),
    ];
    const { common } = cron.compareJobs(old, old, []);
    expect(cron.compareJobs(old, edited, common)).toEqual({ missing: [], stalePaths: [], common });
    expect(cron.compareJobs(edited, old, common)).toMatchObject({ stalePaths: ["/etc/cron.d/a"] });
    expect(cron.compareJobs(edited, edited, common).common).not.toContain(common[0]);
  });
});
