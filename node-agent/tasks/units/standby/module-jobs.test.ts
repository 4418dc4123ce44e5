/** Runs each node's steps in a mount namespace with crontabs of its own. */
// @module-tag extra

import { execFile, spawnSync } from "node:child_process";
import {
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { promisify } from "node:util";
import { describe, expect, test } from "vitest";
import { conditionOf, holdOf, pauseOf } from "#model/units/standby/cron-jobs.ts";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";

const canUnshare = existsSync("/etc/cron.d") && spawnSync("unshare", ["-m", "true"]).status === 0;
const [IF, HOLD, PAUSE] = [conditionOf("shop"), holdOf("shop"), pauseOf("shop")];
const job = (name: string, prefix = "") =>
  `@daily root ${prefix && `${prefix} `}rm /srv/shop/${name}\n`;
const OFF = "#mirrorfarm-shop# ";
const THEIRS = "/etc/cron.d/theirs";
const receive = (offer: object) =>
  `await jobs.receive("peer", ${JSON.stringify({ machine: "m", nodeJobs: [], ...offer })});`;
const peer = (text: string, path = THEIRS) =>
  receive({ copy: { parts: text ? [{ path, text }] : [] } });
const SERVE = 'fs.writeFileSync("/run/mirrorfarm-shop.serving", "");';
const claim = (role: "primary" | "standby", path = "/srv/shop", ignored = "/none") =>
  `await jobs.claim({ units: ["shop.service"], replicated: ["${path}"], ignored: ["${ignored}"] }, ${role === "primary"});`;
const hear = (primaryJobs: string[] = []) =>
  `await jobs.paused.recordPeer(${JSON.stringify({ primaryJobs })});`;
const put = (path: string, text: string) =>
  `fs.mkdirSync("${dirname(path)}", { recursive: true }); fs.writeFileSync("${path}", ${JSON.stringify(text)}, { mode: 0o755 });`;
const UNITS = "/etc/systemd/system";
const timer = (name: string, settings = "") =>
  `${put(`${UNITS}/${name}.timer`, `[Timer]\nOnCalendar=daily\n${settings}`)}
  ${put(`${UNITS}/${name}.service`, "[Service]\nExecStart=/usr/local/bin/purge\n")}
  ${put(`${UNITS}/timers.target.wants/${name}.timer`, "")}`;
const write = (text: string) => `fs.writeFileSync("/etc/cron.d/own", ${JSON.stringify(text)});`;

function newNode() {
  const folder = folderForTest("cron-");
  for (const name of ["cron.d", "standby", "lib", "spool", "run", "systemd/system"])
    mkdirSync(`${folder}/${name}`, { recursive: true });
  writeFileSync(`${folder}/systemctl`, "#!/bin/sh\necho $* >>/etc/calls\n", { mode: 0o755 });
  const run = async (...steps: string[]) => {
    const script = `import fs from "node:fs"; import { ModuleJobs } from "./module-jobs.ts";
      import { StandbyRecords } from "./standby-record.ts";
      import { surveyJobs } from "../inspection/survey-jobs.ts";
      const jobs = new ModuleJobs("shop", new StandbyRecords("${folder}")); ${steps.join("\n")}
      const offer = jobs.offer();
      const surveyed = await surveyJobs({ users: [], programs: [], paths: ["/srv/shop"] }, []);
      console.log(JSON.stringify({ offer, offered: offer?.copy.parts, surveyed, problems: jobs.problems("peer") }));`;
    const shell = `mount --bind ${folder}/lib /var/lib; mount --bind ${folder}/spool /var/spool
      mount --bind ${folder}/run /run; mount --bind ${folder} /etc; PATH=/etc:$PATH; exec "$0" --input-type=module -e "$1"`;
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
      ["both nodes have", [write(job("a")), claim("standby"), peer(job("a")), claim("standby")]],
      [
        "the operator has given the condition",
        [
          write(job("a")),
          claim("standby"),
          claim("primary"),
          write(job("a", IF)),
          claim("primary"),
        ],
      ],
    ])("a job that %s belongs to the application", async (_, steps) => {
      expect(await newNode().run(...steps)).toMatchObject({
        text: OFF + job("a"),
        offered: [{ text: job("a") }],
        problems: [],
      });
    });

    test("a standby's job that does not name the application runs only while the node is no primary", async () => {
      const { folder, run } = newNode();
      const own = write("D=/srv\n@daily root cd $D && echo ran\n");
      const runJob = `{ const command = fs.readFileSync("/etc/cron.d/own", "utf8").split(" root ")[1];
        (await import("node:child_process")).execSync(\`(\${command}) >>/etc/runs\`); }`;
      const steps = [own, hear(), claim("standby"), runJob, "jobs.paused.setPaused(true);", runJob];
      const { problems } = await run(...steps, "jobs.paused.setPaused(false);", runJob);
      expect(readFileSync(`${folder}/runs`, "utf8")).toBe("ran\nran\n");
      expect(problems).toMatchObject([
        { code: "standbyJobPaused", text: expect.stringContaining("/etc/cron.d/own") },
      ]);
    });

    test.each([
      ["a promotion before the peer has answered", [claim("primary", "/x")], PAUSE],
      ["path ignore", [hear(), claim("standby", "/x"), claim("primary", "/x", "/etc/cron.d")], ""],
      ["an uninstall", [hear(), claim("primary", "/x"), "await jobs.release();"], ""],
      [
        "a check without its crontab",
        [
          hear(),
          claim("primary", "/x"),
          write(""),
          claim("primary", "/x"),
          write(job("a", PAUSE)),
          claim("primary", "/x"),
        ],
        PAUSE,
      ],
      ["path add", [hear(), claim("standby", "/x"), claim("standby")], HOLD],
    ])("after %s, a standby's job has the expected prefix", async (_, steps, prefix) => {
      const { text } = await newNode().run(write(job("a")), claim("standby", "/x"), ...steps);
      expect(text).toBe(job("a", prefix));
    });

    test("a job or timer that the primary has too is not paused, whatever its schedule", async () => {
      const both = (schedule: string) => write(`${schedule} root report\n`) + timer("purge");
      const { offer } = await newNode().run(both("@daily"), claim("primary"));
      const { folder, run } = newNode();
      const steps = [both("@hourly"), claim("standby"), hear(offer.primaryJobs), claim("primary")];
      expect(await run(...steps)).toMatchObject({ text: "@hourly root report\n", problems: [] });
      expect(existsSync(`${folder}/systemd/system/purge.service.d`)).toBe(false);
    });

    test("an upgrade from 0.5.0 pauses no job that the standby already had", async () => {
      const { folder, run } = newNode();
      await run(`await new StandbyRecords("${folder}").update("shop", { peerMachine: "m" });`);
      const steps = [write(job("a")), hear(), claim("standby", "/x"), claim("primary", "/x")];
      expect(await run(...steps)).toMatchObject({ text: job("a"), problems: [] });
    });

    test("a standby's timer is paused by a condition on its service, until the uninstall", async () => {
      const { folder, run } = newNode();
      const dropIns = `${folder}/systemd/system/purge.service.d`;
      const marker = `${folder}/lib/mirrorfarm-shop.primary`;
      expect(await run(timer("purge"), hear(), claim("standby"), claim("primary"))).toMatchObject({
        surveyed: [{ path: `${UNITS}/purge.timer`, guard: "dropIn", namesApplication: false }],
        problems: [{ code: "standbyJobPaused" }],
      });
      expect(readFileSync(`${dropIns}/mirrorfarm-shop.paused.conf`, "utf8")).toBe(
        "[Unit]\nConditionPathExists=!/var/lib/mirrorfarm-shop.primary\n",
      );
      expect(readFileSync(`${folder}/calls`, "utf8")).toBe("daemon-reload\n");
      expect(existsSync(marker)).toBe(true);
      await run("await jobs.release();");
      expect([dropIns, marker].filter(existsSync)).toEqual([]);
    });

    test("another module's timer is left alone", async () => {
      const claimed = put(`${UNITS}/purge.timer.d/mirrorfarm-mail.conf`, "");
      const steps = [timer("purge"), claimed, hear(), claim("standby")];
      expect((await newNode().run(...steps)).problems).toEqual([]);
    });

    test.each([
      ["starts at boot", `${UNITS}/multi-user.target.wants/vpn.service`],
      ["another unit requires", `${UNITS}/shop.service.requires/vpn.service`],
      ["the application's unit names", `${UNITS}/shop.service`],
      ["belongs to another module", `${UNITS}/vpn.service.d/mirrorfarm-mail.conf`],
    ])("a standby's timer does not pause a service that %s", async (_, path) => {
      const { folder, run } = newNode();
      const steps = [timer("vpn"), put(path, "Wants=vpn.service\n"), hear(), claim("standby")];
      expect((await run(...steps)).problems).toMatchObject([{ code: "standbyJobUnguarded" }]);
      const dropIn = `${folder}/systemd/system/vpn.service.d/mirrorfarm-shop.paused.conf`;
      expect(existsSync(dropIn)).toBe(false);
    });

    test("a standby's one-shot service is paused even if it also starts at boot", async () => {
      const service = put(`${UNITS}/purge.service`, "[Service]\nType=oneshot\n");
      const link = put(`${UNITS}/multi-user.target.wants/purge.service`, "");
      const steps = [timer("purge"), service, link, hear(), claim("standby")];
      expect((await newNode().run(...steps)).problems).toMatchObject([
        { code: "standbyJobPaused" },
      ]);
    });

    test.each([
      ["a folder that is not a standard one", "run-parts /etc/cron.nightly"],
      ["a standard folder after another command", "purge; run-parts /etc/cron.daily"],
    ])("a standby's job that runs %s is paused", async (_, command) => {
      const steps = [write(`@daily root ${command}\n`), hear(), claim("standby")];
      expect((await newNode().run(...steps)).text).toBe(`@daily root ${PAUSE} ${command}\n`);
    });

    test("the distributions' lines that run the script folders are no jobs", async () => {
      const text = [
        "run-parts /etc/cron.hourly",
        "cd / && run-parts --report /etc/cron.hourly",
        "test -x /usr/sbin/anacron || ( cd / && run-parts --report /etc/cron.daily )",
        "test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.weekly; }",
        "nice run-parts /etc/cron.monthly",
      ]
        .map((command) => `@daily root ${command}\n`)
        .join("");
      const steps = [write(text), hear(), claim("standby")];
      expect(await newNode().run(...steps)).toMatchObject({ text, problems: [] });
    });

    test.each([
      [
        "a linked unit file",
        `${put("/etc/opt/purge.timer", "[Timer]\nUnit=other.service\n")}
        fs.mkdirSync("${UNITS}/timers.target.wants", { recursive: true });
        fs.symlinkSync("/etc/opt/purge.timer", "${UNITS}/timers.target.wants/purge.timer");`,
      ],
      [
        "a drop-in",
        timer("purge") + put(`${UNITS}/purge.timer.d/a.conf`, "[Timer]\nUnit=other.service\n"),
      ],
    ])("a timer that names another service in %s is not reported as paused", async (_, step) => {
      const { problems } = await newNode().run(step, hear(), claim("standby"));
      expect(problems).toMatchObject([{ code: "standbyJobUnguarded" }]);
    });

    const USER_TIMER = "/etc/home/.config/systemd/user/timers.target.wants/purge.timer";
    test.each([
      [`${UNITS}/shop.timer`, timer("shop")],
      [`${UNITS}/purge.timer`, timer("purge", "Unit=vpn.service\n")],
      ["/etc/anacrontab", put("/etc/anacrontab", "7 25 purge /usr/local/bin/purge\n")],
      ["/etc/cron.daily/purge", put("/etc/cron.daily/purge", "#!/usr/bin/python3\n")],
      ["/var/spool/at/a0000101c9e0a2", put("/var/spool/at/a0000101c9e0a2", "#!/bin/sh\n")],
      [
        USER_TIMER.replace("timers.target.wants/", ""),
        put(USER_TIMER, "") +
          put("/etc/passwd", "test:x:1000:1000::/etc/home:/bin/sh\n") +
          put("/var/lib/systemd/linger/test", ""),
      ],
    ])("a standby's job in %s cannot be paused, and fails doctor", async (path, step) => {
      const runParts = put("/etc/crontab", "17 * * * * root cd / && run-parts /etc/cron.hourly\n");
      expect(
        (await newNode().run(step, runParts, hear(), claim("standby"))).problems,
      ).toMatchObject([
        {
          code: "standbyJobUnguarded",
          failsDoctor: true,
          text: expect.stringContaining(`in ${path} were`),
        },
      ]);
    });

    test("a job with @reboot is held only if the primary lacks it", async () => {
      const boot = (name: string, prefix = "") => job(name, prefix).replace("daily", "reboot");
      const { offer } = await newNode().run(write(boot("a")), claim("primary"));
      const copy = hear(offer.primaryJobs);
      const steps = [write(boot("a") + boot("b")), claim("standby"), copy, claim("standby")];
      expect((await newNode().run(...steps)).text).toBe(boot("a") + boot("b", HOLD));
    });

    test("the survey names a crontab that is a symlink, and cannot take a hold", async () => {
      const change = `fs.renameSync(own, "/etc/a"); fs.symlinkSync("../a", own);`;
      const steps = [write(job("a")), `const own = "/etc/cron.d/own"; ${change}`];
      expect((await newNode().run(...steps)).surveyed).toMatchObject([
        { path: "/etc/cron.d/own", guard: "none" },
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
      expect((await newNode().run(...steps)).text).toBe(job("a", prefix));
    });

    test.each([
      ["standby", ""],
      ["primary", HOLD],
    ] as const)("an uninstall on the %s leaves the prefix %j", async (role, prefix) => {
      const steps = [write(job("a")), claim("standby"), claim(role), "await jobs.release();"];
      expect((await newNode().run(...steps)).text).toBe(job("a", prefix));
    });

    test("a crontab with a Latin-1 byte and another shell serves as written, and a deploy replaces it", async () => {
      const { folder, run } = newNode();
      const text = `# f\xfcr den Shop\nSHELL=/usr/bin/python3\n${job("b")}`;
      await run(
        claim("standby"),
        peer(job("a")),
        claim("standby"),
        peer(text),
        claim("standby"),
        SERVE,
        claim("primary"),
      );
      expect(readFileSync(`${folder}/cron.d/theirs`, "latin1")).toBe(text);
      expect((await run(put(THEIRS, job("c")), claim("primary"))).offered).toEqual([
        { path: THEIRS, text: job("c") },
      ]);
    });

    const SCRIPT = "/etc/cron.daily/backup";
    test.each([
      ["own script", SCRIPT, "#!/bin/sh\nown\n", "#!/bin/sh\ntar c /srv/shop\n"],
      ["edit of a copied job", THEIRS, OFF + job("edited"), job("a")],
    ])("a standby's %s is set aside before the copy replaces it", async (_, path, own, theirs) => {
      const { folder, run } = newNode();
      const follow = [claim("standby"), peer(theirs, path), claim("standby")];
      const steps = path === SCRIPT ? [put(path, own), ...follow] : [...follow, put(path, own)];
      await run(...steps, claim("standby"), peer(`${theirs}# new\n`, path), claim("standby"));
      expect(readFileSync(folder + path.slice("/etc".length), "utf8")).toContain(`${OFF}# new`);
      const kept = globSync(`${folder}/modules/shop/aside/*/1/*`);
      expect(kept.map((one) => readFileSync(one, "utf8"))).toEqual([own]);
    });

    test("a standby's disabled job is set aside before the copy replaces it", async () => {
      const { folder, run } = newNode();
      const follow = [claim("standby"), peer(job("a")), claim("standby"), claim("standby")];
      await run(put(THEIRS, "# @daily root backup\n"), ...follow);
      const kept = globSync(`${folder}/modules/shop/aside/*/1/*`);
      expect(kept.map((one) => readFileSync(one, "utf8"))).toEqual([
        expect.stringContaining("# @daily root backup\n"),
      ]);
    });

    test("a job that the primary has deleted is removed", async () => {
      const steps = [
        claim("standby"),
        peer(job("a")),
        claim("standby"),
        peer(""),
        claim("standby"),
      ];
      expect(await newNode().run(...steps)).toMatchObject({ text: "", problems: [] });
    });

    test("a job that the next primary has never received is held, not lost", async () => {
      const steps = [
        write(job("a")),
        claim("primary"),
        claim("standby"),
        peer(job("b")),
        claim("standby"),
      ];
      expect((await newNode().run(...steps)).text).toBe(job("a", HOLD) + OFF + job("b"));
    });

    test("a new machine that serves before it has received the jobs deletes none", async () => {
      const agreed = [write(job("a")), claim("primary"), peer(job("a"), "/etc/cron.d/own")];
      const empty = receive({ machine: "new", copy: { parts: [] } });
      const former = await newNode().run(...agreed, claim("standby"), empty, claim("standby"));
      expect(former.text).toBe(OFF + job("a"));
      const steps = [SERVE, claim("primary"), receive(former.offer), claim("primary")];
      expect((await newNode().run(...steps)).text).toBe(job("a"));
    });

    test("a crontab that the new primary cannot write does not bring a replaced job back", async () => {
      const { folder, run } = newNode();
      const parts = [
        { path: THEIRS, text: job("a") },
        { path: SCRIPT, text: "#!/bin/sh\ntar c /srv/shop\n" },
      ];
      const promote = [claim("standby"), receive({ copy: { parts } }), SERVE, claim("primary")];
      expect(await run(...promote, put(THEIRS, job("b")), claim("primary"))).toMatchObject({
        text: job("b"),
        offered: [{ path: SCRIPT }, { path: THEIRS, text: job("b") }],
      });
      mkdirSync(`${folder}/cron.daily`);
      await run(claim("primary"));
      expect(readFileSync(`${folder}/cron.daily/backup`, "utf8")).toBe(parts[1]?.text);
    });

    test("the jobs of a deleted user are commented out without crontab(1), which refuses the name", async () => {
      const { folder, run } = newNode();
      const orphan = put("/var/spool/cron/crontabs/erin", "@daily ls /srv/shop\n");
      await run(orphan, SERVE, claim("primary"), claim("standby"));
      expect(readFileSync(`${folder}/spool/cron/crontabs/erin`, "utf8")).toBe(
        `${OFF}@daily ls /srv/shop\n`,
      );
    });

    test("after standby_sync is turned off, the jobs still run on the node that serves", async () => {
      const task = `const { StandbyTask } = await import("./standby-task.ts");
        const host = { modules: new Map([["shop", {}]]), peerings: [], problems: { all: [] } };
        const task = new StandbyTask("/etc", null, null, () => host);
        task.configure({ modules: [] }); task.start();
        await new Promise((resolve) => setTimeout(resolve, 1_500));`;
      const steps = [write(job("a")), claim("primary"), SERVE, task];
      expect((await newNode().run(...steps)).text).toBe(job("a"));
    });

    test("the jobs are released, and the records dropped, before an uninstall ends", async () => {
      const { folder, run } = newNode();
      const uninstall = `const { StandbyTask } = await import("./standby-task.ts");
        await new StandbyRecords("/etc").update("shop", { logins: { ann: "" }, installed: ["/a"] });
        await new StandbyTask("/etc", null, null, () => ({})).uninstall("shop");`;
      const own = write(`${job("held")}@daily root purge\n`);
      const steps = [own, hear(), claim("standby"), peer(job("a")), claim("standby"), uninstall];
      expect((await run(...steps)).text).toBe(`${job("held")}@daily root purge\n${job("a")}`);
      expect(readFileSync(`${folder}/standby/shop.json`, "utf8")).not.toMatch(/logins|installed/);
    });

    /** A mount point cannot be replaced. */
    const LOCK = `(await import("node:child_process")).execSync("mount --bind /etc/cron.d/own /etc/cron.d/own");`;

    test("a former primary's unwritable crontab does not keep the other copies back", async () => {
      const served = [write(job("a")), SERVE, claim("primary"), LOCK, claim("standby")];
      const { text } = await newNode().run(...served, peer(job("b")), claim("standby"));
      expect(text).toBe(job("a") + OFF + job("b"));
    });

    test("an unwritable crontab does not keep the other pauses after an uninstall", async () => {
      const paused = [write(job("a")), put(THEIRS, job("b")), hear(), claim("standby", "/x")];
      const { text } = await newNode().run(...paused, LOCK, "await jobs.release().catch(String);");
      expect(text).toBe(job("a", PAUSE) + job("b"));
    });

    test.each([
      ["", [expect.stringContaining(`${THEIRS} sets DATABASE only on this node`)]],
      ["DATABASE=live\n", []],
    ])("a standby's variable is named if it reaches a job after %j", async (before, expected) => {
      const { folder, run } = newNode();
      const own = put(THEIRS, "MAILTO=ops\nDATABASE=test\n@daily root backup\n");
      const errors = `fs.writeFileSync("/etc/errors", JSON.stringify(${claim("standby").slice(0, -1)}));`;
      await run(own, claim("standby"), peer(before + job("a")), errors);
      expect(JSON.parse(readFileSync(`${folder}/errors`, "utf8"))).toEqual(expected);
    });

    test("the guard's unit comments the jobs out, and the agent restores them", async () => {
      const { folder, run } = newNode();
      await run(write(job("a")), SERVE, claim("primary"));
      const unit = readFileSync(`${folder}/systemd/system/mirrorfarm-jobs-shop.service`, "utf8");
      const guard = `(await import("node:child_process")).execSync(${JSON.stringify(/ExecStart=(.*)/.exec(unit)?.[1])});`;
      expect((await run(guard)).text).toBe(OFF + job("a"));
      expect((await run(claim("primary"))).text).toBe(job("a"));
    });

    test("the offer has the list that a node of 0.6.0 requires", async () => {
      expect((await newNode().run(claim("primary"))).offer).toMatchObject({ jobs: [] });
    });

    test("the crontabs of 0.5.0 become plain, and its copies are named until they are confirmed", async () => {
      const { folder, run } = newNode();
      const text = `# Mirrorfarm copies this from "${THEIRS}" on peer. Edit it there.\n${job("a", IF)}`;
      writeFileSync(`${folder}/cron.d/mirrorfarm-shop-01234567`, text);
      await run(`await new StandbyRecords("${folder}").update("shop", { peerMachine: "m" });`);
      const upgraded = await run(write(job("b", IF)), SERVE, claim("primary"));
      expect(readdirSync(`${folder}/cron.d`)).toEqual(["own", "theirs"]);
      expect(upgraded).toMatchObject({
        text: job("b") + job("a"),
        problems: [{ text: expect.stringContaining(`${THEIRS} on peer`) }],
      });
      rmSync(/`rm (.*)`/.exec(upgraded.problems[0].remedy)?.[1] ?? "");
      expect(await run(claim("primary"))).toMatchObject({ text: upgraded.text, problems: [] });
    });
  },
);
