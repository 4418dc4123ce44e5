/** Restores that fail, with fake agents. */

import { assert, expect, test } from "vitest";
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import type { RestoreRequest } from "#model/contract/jobs/backups.ts";
import { newProblem } from "#model/problems/problem.ts";
import { ok } from "#model/shared/result.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { EVERYWHERE } from "../../../../state/records.ts";
import { TestAgents } from "../../../../testing/test-agents.ts";
import { issueCommand } from "../../../commands/issue-command.ts";
import { readView } from "../../engine/job-deps.ts";
import { startRefusal } from "./failed-restore.ts";
import { startRestore } from "./start-restore.ts";

const CHOOSE = {
  why: "first start: name the good copy with `module start MODULE --data-from NODE`",
  choosesCopy: true,
};
const UNSAFE = /module start|start the module|data-from|force-primary/;
const REBUILD = { backupId: "0123abcd", from: { url: "/mnt/my backups", key: "secret-key" } };
const REPEAT =
  "mirrorfarm backup restore shop --from '/mnt/my backups' --key-file KEY_FILE --id 0123abcd --node node1";
const NOT_READY = newProblem("dataNotReady", "the application was not started: /srv/a is missing", {
  moduleId: "shop",
});

async function setUp(state: "running" | "stopped" | "new") {
  const agents = new TestAgents();
  const site = await agents.addSite("prod", "vip=10.0.0.50");
  const cluster = async () =>
    (await agents.cp.clusters.read(EVERYWHERE, "prod"))?.value ?? assert.fail();
  const command = async (request: CommandRequest) => {
    const found = await cluster();
    const module = found.modules[0] ?? assert.fail();
    const id = agents.cp.random.id("op");
    unwrap(await issueCommand(agents.deps, { cluster: found, module }, id, "person:ann", request));
    for (let ticks = 0; ticks < 3; ticks += 1) await agents.tick();
  };
  if (state === "new") site.epoch = 0;
  if (state !== "running") await command({ kind: "stop" });
  site.commands.length = 0;
  const restore = async (request: RestoreRequest = REBUILD) => {
    const key = agents.cp.random.id("key");
    const call = { cluster: await cluster(), moduleId: "shop", actor: "person:ann", key };
    return unwrap(await startRestore(agents.deps, call, { ...request, confirm: "shop" }));
  };
  const view = async () => (await readView(agents.deps, "prod", "shop")) ?? assert.fail();
  const advice = async () => [
    JSON.stringify(await view()),
    JSON.stringify(await agents.deps.preflights.check("prod", "shop")),
  ];
  const refusal = (dataFrom?: string) =>
    startRefusal(agents.deps, "prod", "shop", { kind: "start", dataFrom });
  /** The node refuses to start the application until it has swapped its files twice. */
  const failGate = (node: string): void => {
    site.overrideReport = ({ state }, nodeId) => {
      const swaps = site.backupOrders.filter(({ action }) => action === "swap").length;
      const isHeld = swaps === 1 && nodeId === node && state !== "STOP";
      return isHeld ? { readiness: "NotReady", problems: [NOT_READY] } : {};
    };
  };
  return { agents, site, command, restore, view, advice, refusal, failGate };
}

test.each(["STOP", "WAIT"] as const)(
  "after a failed rebuild in the state %s, only its repetition is advised, and a start is refused",
  async (state) => {
    const { agents, site, restore, advice, refusal } = await setUp("new");
    if (state === "WAIT") site.overrideReport = () => ({ state, ...CHOOSE });
    site.orderResults["fetch node1"] = "failed";
    await agents.until(await restore());
    agents.pass(86_400_000);
    await agents.tick();
    for (const text of await advice()) {
      expect(text).toContain(REPEAT);
      expect(text).not.toMatch(UNSAFE);
      expect(text).not.toContain("secret-key");
    }
    expect((await refusal())?.remedy).toContain(REPEAT);
    expect(await refusal("node1")).toBeNull();
  },
);

test("a failed rebuild of a module whose name was uninstalled before refuses a start", async () => {
  const { agents, site, restore, refusal } = await setUp("stopped");
  const { version } = (await agents.cp.wanted.read("prod", "shop")) ?? assert.fail();
  await agents.cp.wanted.remove("prod", "shop", version);
  site.orderResults["fetch node1"] = "failed";
  await agents.until(await restore());
  expect((await refusal())?.remedy).toContain(REPEAT);
});

test("a running rebuild is named in place of the choice of a copy, and refuses every start", async () => {
  const { agents, site, restore, advice, refusal } = await setUp("new");
  site.overrideReport = () => ({ state: "WAIT", ...CHOOSE });
  site.orderResults["fetch node1"] = "running";
  await agents.until(await restore(), () => site.commands.includes("fetch node1"));
  for (const text of await advice()) {
    expect(text).toContain("waiting while a job is running: Restore of shop");
    expect(text).not.toMatch(UNSAFE);
  }
  expect((await refusal("node1"))?.message).toContain("has not finished");
});

test("a rebuild whose swap fails does not start the module", async () => {
  const { agents, site, restore, refusal } = await setUp("new");
  await agents.cp.wanted.change("prod", "shop", () => ok({ isWanted: true, sinceMs: 0 }));
  site.orderResults["swap node1"] = "failed";
  await agents.until(await restore());
  expect(site.commands.filter((one) => one.startsWith("start"))).toEqual([]);
  expect(await refusal()).not.toBeNull();
});

test("a stopped module's failed restore is named until the module has served", async () => {
  const { agents, site, command, restore, view, refusal } = await setUp("stopped");
  site.orderResults["fetch node1"] = "failed";
  await agents.until(await restore());
  await command({ kind: "stop" });
  expect((await view()).why).toContain(REPEAT);
  expect(await refusal()).toBeNull();
  // A start and a stop on the node itself.
  site.epoch += 1;
  await agents.tick();
  expect(await view()).not.toHaveProperty("failedRestore");
});

test("a restore that fails while the module serves is not named after a later stop", async () => {
  const { agents, site, command, restore, view } = await setUp("running");
  site.orderResults["fetch node1"] = "failed";
  await agents.until(await restore());
  await command({ kind: "stop" });
  expect((await view()).why).not.toContain("restore");
});

test.each([
  ["running", ["force-primary node1", "start node1", "start node2"], "Protected", false],
  ["stopped", [], "Stopped", false],
] as const)(
  "a restore of a %s module rolls back if the check before the start fails",
  async (state, commands, health, isRefused) => {
    const { agents, site, restore, view, refusal, failGate } = await setUp(state);
    failGate("node1");
    const job = await agents.until(await restore());
    expect(job.state).toBe("failed");
    expect(job.text).toMatch(/\/srv\/a is missing.*Rolled back: node1 has the files from before/);
    expect(site.backupOrders.at(-1)).toMatchObject({ action: "swap", restore: { undo: job.id } });
    expect(site.backupOrders.at(-1)?.jobId).not.toBe(job.id);
    expect(site.commands.slice(site.commands.lastIndexOf("swap node1") + 1)).toEqual(commands);
    expect([(await view()).health, (await refusal()) !== null]).toEqual([health, isRefused]);
  },
);

test("a rebuild that rolls back stays stopped, and refuses a start", async () => {
  const { agents, site, restore, refusal, failGate } = await setUp("new");
  failGate("node1");
  const job = await agents.until(await restore(), () => site.commands.includes("start node1"));
  site.epoch = 1;
  expect((await agents.until(job)).text).toContain("Rolled back");
  expect(site.commands.at(-1)).toBe("swap node1");
  expect((await refusal())?.remedy).toContain(REPEAT);
});

test.each([
  ["done", "node1", false],
  ["failed", "node2", true],
] as const)(
  "a rollback on the former secondary returns the role (%s), or else refuses a start",
  async (result, primary, isRefused) => {
    const { agents, site, restore, refusal, failGate } = await setUp("stopped");
    failGate("node2");
    site.orderResults["force-primary node1"] = result;
    await agents.until(await restore({ ...REBUILD, node: "node2" }));
    expect([site.primary, (await refusal()) !== null]).toEqual([primary, isRefused]);
  },
);

test.each([
  ["a backup", REBUILD, ["Restored from backup 0123abcd"]],
  [
    "the archive",
    { ...REBUILD, atMs: Date.UTC(2027, 0, 2, 3, 4, 5) },
    ["Restored from backup 0123abcd and the archive up to 2027-01-02 03:04:05 UTC"],
  ],
  ["a directory", { fromDirectory: "/srv/base" }, ["Restored from the directory /srv/base"]],
  ["a set", { undo: "a2f81fe1" }, ["Restored to its previous files by an undo"]],
  [
    "unusable files",
    REBUILD,
    ["Restored from backup 0123abcd", "Restored to its previous files by a rollback"],
  ],
])(
  "a restore from %s says so in its promotion, and warns of no loss",
  async (source, request, texts) => {
    const { agents, restore, failGate } = await setUp("running");
    if (source === "unusable files") failGate("node1");
    const { id } = await agents.until(await restore(request));
    const events = await agents.cp.events.after("prod", 0, 1_000);
    const promotions = events.filter(({ data }) => data?.["command"] === "force-primary");
    const asked = promotions.filter(({ kind }) => kind === "commandAsked").map(({ text }) => text);
    expect(asked).toEqual(texts.map((text) => `restore shop (node1): ${text} (${id})`));
    expect(promotions.map(({ text }) => text).join()).not.toContain("force");
  },
);
