/** Tests start and stop scripts that fail. */

// @module-tag extra
import { expect, test } from "vitest";
import { isRedundant } from "#model/states/module-health.ts";
import { followRemedy } from "../../site/remedy.ts";
import { useSite } from "../../site/use-site.ts";

/** A daemon, and scripts that a test breaks on one node by writing /srv/start or /srv/stop. */
const application = (user = "<user/>") => ({
  elements: `${user}<errd polltimer="2s"><proc name="sleep" argregex="4242" class="prim" action="restart"/></errd>`,
  scripts: {
    start_prim: "[ ! -e /srv/start ] || . /srv/start\nsetsid sleep 4242 &\necho $! > /run/app.pid",
    stop_prim: "[ ! -e /srv/stop ] || . /srv/stop\nkill $(cat /run/app.pid); rm -f /run/app.pid",
  },
});

const site = useSite({ controlPlane: "lambda" });
const instances = () => site.onNodes("grep -slaP '^sleep\\x004242' /proc/[0-9]*/cmdline | wc -l");

test("a switchover ends an application that its stop script leaves running", async () => {
  await site.protect("app", application());
  await site.on("node1", `echo 'echo "$1" >> /srv/calls; exit 3' > /srv/stop`);
  // A second instance that no script started, and that only uses the replicated directory.
  await site.on("node1", "setsid sleep 4242 > /srv/app/log 2>&1 < /dev/null &");
  await expect.poll(instances, { timeout: 20_000 }).toEqual(["2", "0"]);
  await site.cli("module switch app");
  expect(await instances()).toEqual(["0", "1"]);
  expect(await site.on("node1", "cat /srv/calls; rm /srv/stop")).toBe("PRIM\nforce");
  await site.waitForHealth("app", "Protected");
});

test("a broken start script fails the command, status names it, and the repaired module recovers by itself", async () => {
  const cause = "start_prim exited 127: libshop.so.2 is missing";
  await site.onNodes("echo 'echo libshop.so.2 is missing >&2; exit 127' > /srv/start");
  const switched = await site.tryCli("module switch app");
  expect(switched).toMatchObject({ code: 1, stderr: expect.stringContaining(cause) });
  const view = await site.waitForView("app", ({ nodes }) =>
    nodes.some(({ report }) => report?.problems?.some(({ text }) => text.includes("retrying"))),
  );
  expect(view.health).not.toBe("Protected");
  expect((await site.tryCli("status")).stdout).toContain(cause);
  await site.onNodes("rm /srv/start");
  await site.waitForView("app", isRedundant);
  // Nothing has shown yet that the secondary is repaired too.
  await site.cli("module start app");
  await site.waitForHealth("app", "Protected");
  await site.module("app").command({ kind: "stop" });
});

test("a standby that cannot start the application hands its copy to the returning primary", async () => {
  const module = await site.protect("back", { ...application(), service: 'maxloop="0"' });
  await site.on("node2", "echo 'echo tried >>/srv/back/starts; exit 127' > /srv/start");
  await site.on("node1", "sync -f /srv");
  await site.powerOff("node1");
  await module.waitForStates({ node2: "STOP" }, 60_000);
  await site.boot("node1");
  await module.waitForStates({ node1: "ALONE", node2: "STOP" }, 60_000);
  await expect.poll(instances, { timeout: 20_000 }).toEqual(["1", "0"]);
  expect(await site.on("node1", "cat /srv/back/starts")).toBe("tried");
  await site.on("node2", "rm /srv/start");
  await followRemedy(site, /^back@node2: .*exited 127/);
  await site.waitForHealth("back", "Protected");
  await module.command({ kind: "stop" });
});

test.each([
  ["hangs", 'starttimeout="8s"', "sleep 9999", "start timed out after 8 s"],
  ["fails", 'startfailure="stopstart"', "exit 5", "start_prim exited 5"],
])(
  "the primary role returns to node1 when node2's start script %s with %s",
  async (name, limit, script, cause) => {
    const module = await site.protect(name, application(`<user ${limit}/>`));
    await site.on("node2", `echo '${script}' > /srv/start`);
    const switched = await site.tryCli(`module switch ${name}`);
    expect(switched).toMatchObject({ code: 1, stderr: expect.stringContaining(cause) });
    await module.waitForStates({ node1: "PRIM", node2: "SECOND" }, 60_000);
    expect(await instances()).toEqual(["1", "0"]);
    expect((await site.tryCli("status")).stdout).toContain(cause);
    await module.command({ kind: "stop" });
  },
);
