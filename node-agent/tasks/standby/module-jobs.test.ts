/** Runs each node's steps in a mount namespace with crontabs of its own. */

import { execFile, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { conditionOf, holdOf } from "#model/standby/cron-jobs.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";

const canUnshare = existsSync("/etc/cron.d") && spawnSync("unshare", ["-m", "true"]).status === 0;
const [IF, HOLD] = [conditionOf("shop"), holdOf("shop")];
const job = (name: string, prefix = "") =>
  `@daily root ${prefix && `${prefix} `}rm /srv/shop/${name}\n`;
const peer = (text: string, holdsOwnJobs?: boolean) =>
  `await jobs.copy("peer", ${JSON.stringify({ machine: "m", jobs: [{ path: "/etc/cron.d/theirs", text }], holdsOwnJobs })});`;
const claim = (role: "primary" | "standby", path = "/srv/shop") =>
  `await jobs.claim({ replicated: ["${path}"], ignored: [] }, ${role === "primary"});`;
const write = (text: string) => `fs.writeFileSync("/etc/cron.d/own", ${JSON.stringify(text)});`;

function newNode(replaced: "/etc" | "/etc/cron.d" = "/etc/cron.d") {
  const folder = folderForTest("cron-");
  for (const name of ["cron.d", "standby"]) mkdirSync(`${folder}/${name}`);
  const run = async (...steps: string[]) => {
    const script = `import fs from "node:fs"; import { ModuleJobs } from "./module-jobs.ts";
      import { StandbyRecords } from "./standby-record.ts";
      import { surveyJobs } from "../inspection/survey-jobs.ts";
      const jobs = new ModuleJobs("shop", new StandbyRecords("${folder}")); ${steps.join("\n")}
      const offer = await jobs.offer();
      const surveyed = await surveyJobs({ users: [], programs: [], paths: ["/srv/shop"] }, []);
      console.log(JSON.stringify({ offer, offered: offer?.jobs, surveyed, problems: await jobs.problems("peer") }));`;
    const shell = `mount --bind ${replaced.replace("/etc", folder)} ${replaced}; exec "$0" --input-type=module -e "$1"`;
    const args = ["-m", "sh", "-ec", shell, process.execPath, script];
    const { stdout } = await promisify(execFile)("unshare", args, { cwd: import.meta.dirname });
    const texts = readdirSync(`${folder}/cron.d`).map((name) =>
      readFileSync(`${folder}/cron.d/${name}`, "utf8"),
    );
    return { ...JSON.parse(stdout), text: texts.join("") };
  };
  return { folder, run };
}

describe.skipIf(!canUnshare)(
  `cron jobs${canUnshare ? "" : " (needs root)"}`,
  { timeout: 120_000 },
  () => {
    test.each([
      ["was there from the start", [write(job("a")), claim("standby"), claim("primary")]],
      ["was written just before a failover", [claim("standby"), write(job("a")), claim("primary")]],
      [
        "uses a path that is added later",
        [write(job("a")), claim("standby", "/srv/x"), claim("primary", "/srv/x"), claim("primary")],
      ],
      [
        "is written again after a failover",
        [write(job("a")), claim("standby"), claim("primary"), write(job("a")), claim("primary")],
      ],
      ["is left from an earlier module", [write(job("a", IF)), claim("standby")]],
    ])("a standby's job that %s is held, named and not offered", async (_, steps) => {
      expect(await newNode().run(...steps)).toMatchObject({
        text: job("a", HOLD),
        offered: [],
        problems: [{ code: "cronJobHeld" }],
      });
    });

    test.each([
      [
        "was written just before a switchover",
        [claim("primary"), write(job("a")), claim("standby")],
      ],
      ["both nodes have", [write(job("a")), claim("standby"), peer(job("a", IF), true)]],
      [
        "the operator has given the condition",
        [write(job("a")), claim("standby"), write(job("a", IF)), claim("standby")],
      ],
    ])("a job that %s belongs to the application", async (_, steps) => {
      const text = job("a", IF);
      expect(await newNode().run(...steps)).toMatchObject({
        text,
        offered: [{ text }],
        problems: [],
      });
    });

    test("a job with @reboot is held only if the primary lacks it", async () => {
      const boot = (name: string, prefix = "") => job(name, prefix).replace("daily", "reboot");
      const { offer } = await newNode().run(write(boot("a")), claim("primary"));
      const copy = `await jobs.copy("peer", ${JSON.stringify(offer)});`;
      const steps = [write(boot("a") + boot("b")), claim("standby"), copy, claim("standby")];
      expect((await newNode().run(...steps)).text).toBe(boot("a") + boot("b", HOLD));
    });

    test.each([
      ["is a symlink", `fs.renameSync(own, "/etc/a"); fs.symlinkSync("../a", own);`],
      ["is not in UTF-8", `fs.appendFileSync(own, "# für den Test\\n", "latin1");`],
    ])("the survey names a crontab that %s, and cannot take a hold", async (_, change) => {
      const steps = [write(job("a")), `const own = "/etc/cron.d/own"; ${change}`];
      expect((await newNode("/etc").run(...steps)).surveyed).toMatchObject([
        { path: "/etc/cron.d/own", canBeHeld: false },
      ]);
    });

    test.each([
      ["own.cron", "redhat-release", HOLD],
      ["own.rpmsave", "redhat-release", ""],
      ["own.cron", "debian_version", ""],
    ])("a standby's crontab %s, beside /etc/%s, gets the prefix %j", async (name, file, prefix) => {
      const steps = [
        `fs.writeFileSync("/etc/${file}", "");`,
        write(job("a")).replace("own", name),
        claim("standby"),
      ];
      expect((await newNode("/etc").run(...steps)).text).toBe(job("a", prefix));
    });

    test.each([
      ["standby", ""],
      ["primary", HOLD],
    ] as const)("an uninstall on the %s leaves the prefix %j", async (role, prefix) => {
      const steps = [write(job("a")), claim("standby"), claim(role), "await jobs.release();"];
      expect((await newNode().run(...steps)).text).toBe(job("a", prefix));
    });

    test("a primary takes no new job from a standby of 0.5.0, even after that is upgraded", async () => {
      const steps = [claim("primary"), peer(job("a", IF)), peer(job("a", IF), true)];
      expect((await newNode().run(...steps)).text).toBe("");
    });

    test("a job that 0.5.0 has copied stays, and is named until it is confirmed", async () => {
      const { folder, run } = newNode();
      const text = `# Mirrorfarm copies this from "/etc/cron.d/theirs" on peer. Edit it there.\n${job("a", IF)}`;
      writeFileSync(`${folder}/cron.d/mirrorfarm-shop-01234567`, text);
      await run(`await new StandbyRecords("${folder}").update("shop", { peerMachine: "m" });`);
      const upgraded = await run(claim("primary"), peer(job("a", IF)));
      expect(upgraded).toMatchObject({
        text,
        problems: [{ text: expect.stringContaining("/etc/cron.d/theirs on peer") }],
      });
      rmSync(/`rm (.*)`/.exec(upgraded.problems[0].remedy)?.[1] ?? "");
      expect(await run(claim("primary"))).toMatchObject({ text, problems: [] });
    });
  },
);
