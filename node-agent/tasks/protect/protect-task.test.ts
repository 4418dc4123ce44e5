import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import type { AccountChange, ProtectOrder } from "#model/contract/protect/protect-job.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import type { HostedModule } from "../../modules/lifecycle/hosted-module.ts";
import type { Account } from "../../platform/account.ts";
import { AdoptionTask } from "../machine/adoption/adoption-task.ts";
import { ProtectTask } from "./protect-task.ts";

let folder: string;
let active: Set<string>;
let groups: Account[];
/** The active units at each call of `settle`. */
let settled: string[][];
let configuredModules: string[];
let pair: { isPeerStarted: boolean; isPeerCurrent: boolean };

beforeEach(() => {
  folder = folderForTest("mirrorfarm-protect-");
  active = new Set(["shop.service", "mail.service"]);
  groups = [
    { kind: "gid", name: "mail", id: 120 },
    { kind: "gid", name: "shop", id: 121 },
    { kind: "gid", name: "other", id: 799 },
  ];
  configuredModules = [];
  settled = [];
  pair = { isPeerStarted: false, isPeerCurrent: false };
});

const host = () => ({
  modules: new Map(configuredModules.map((id) => [id, {} as HostedModule])),
  configuredModules,
  isStopping: false,
});

/** A new task stands for a restarted agent. Each group has a service of its name. */
const newTask = (): ProtectTask =>
  new ProtectTask(folder, host, new AdoptionTask(folder), {
    pairOf: () => pair,
    units: {
      active: async (units) => units.filter((unit) => active.has(unit)),
      dependents: async () => ["client.service"].filter((unit) => active.has(unit)),
      start: async (units) => void units.map((unit) => active.add(unit)),
      stop: async (units) => void units.map((unit) => active.delete(unit)),
      reinstate: async () => undefined,
      disable: async (units) => [...units],
    },
    accounts: ({ pause }) => ({
      resolve: async (_kind, keys) =>
        groups.filter(({ name, id }) => keys.includes(name) || keys.includes(String(id))),
      run: async (command, args) => Promise.reject(new Error([command, ...args].join(" "))),
      settle: async () => void settled.push([...active]),
      async renumber({ name }, id) {
        await pause([`${name}.service`]);
        groups = groups.map((group) => (group.name === name ? { ...group, id } : group));
      },
    }),
  });

const SHOP: AccountChange = {
  kind: "gid",
  name: "shop",
  id: 120,
  action: "renumber",
  displaces: "mail",
  user: null,
};

async function send(
  action: ProtectOrder["action"],
  accounts = [SHOP],
  expected: ProtectOrder["expected"] = { runningOnPrimary: ["shop.service"], stoppedOnStandby: [] },
  task = newTask(),
): Promise<string> {
  const units = ["shop.service", "shop.timer"];
  const order = {
    kind: "protect",
    action,
    jobId: "j",
    moduleId: "shop",
    units,
    expected,
    accounts,
  } as const;
  let progress = await task.accept(order);
  while (progress.state === "running" && progress.text === "") progress = await task.accept(order);
  return `${progress.state}: ${progress.text}`;
}

const ids = (): number[] => groups.map(({ id }) => id);

test("the holder of a needed id moves to a free id, and its service runs again", async () => {
  expect(await send("prepare")).toBe(
    "done: Stopped shop.service; moved mail to gid 798; changed shop (gid 120); restarted mail.service",
  );
  expect([ids(), [...active]]).toEqual([[798, 120, 799], ["mail.service"]]);
});

test("two accounts can exchange their ids", async () => {
  await send("prepare", [SHOP, { ...SHOP, name: "mail", id: 121, displaces: "shop" }]);
  expect(ids()).toEqual([121, 120, 799]);
});

test.each<[string, Partial<AccountChange>]>([
  ["gid 120 belongs to mail", { displaces: null }],
  ["shop has gid 121", { action: "none" }],
  ["shop has gid 121", { action: "create" }],
  ["new does not exist", { name: "new" }],
])("no account changes if the node differs from the plan: %s", async (message, change) => {
  expect(await send("prepare", [{ ...SHOP, ...change }])).toContain(`failed: ${message}`);
  expect(ids()).toEqual([120, 121, 799]);
});

test("a paused service runs again if a later change fails", async () => {
  const created = { ...SHOP, name: "new", action: "create" } as const;
  expect(await send("prepare", [created])).toBe("failed: groupadd --system --gid=120 -- new");
  expect(active).toContain("mail.service");
  // A half-finished change is undone before the service starts.
  expect(settled).toEqual([["mail.service"], []]);
});

test("after a repeated order and the uninstallation, only the units that were active start", async () => {
  await send("prepare");
  await send("prepare");
  configuredModules = ["shop"];
  expect(await send("restore")).toMatch(/^running/);
  expect(active).not.toContain("shop.service");
  configuredModules = [];
  expect(await send("restore")).toBe("done: Running as before: shop.service.");
  expect([...active]).toEqual(["mail.service", "shop.service"]);
});

test("an application that has stopped on the primary since the plan is not protected", async () => {
  active = new Set(["shop.timer"]);
  expect(await send("record")).toMatch(/^failed: shop.service is not running.*repeat the command/);
});

test("an application that has started on the standby since the plan keeps running", async () => {
  const expected = { runningOnPrimary: [], stoppedOnStandby: ["shop.service"] };
  expect(await send("prepare", [SHOP], expected)).toMatch(/^failed: shop.service is running/);
  expect([ids(), active.has("shop.service")]).toEqual([[120, 121, 799], true]);
});

test("a rollback also starts the services that systemd stopped with the application", async () => {
  active.add("client.service");
  expect(await send("record")).toContain("client.service");
  active.clear();
  await send("restore");
  expect([...active]).toEqual(["shop.service", "client.service"]);
});

async function installModule(): Promise<void> {
  await send("record");
  configuredModules = ["shop"];
  active.clear();
}

test("after a handback order, even a new agent starts the units without the control plane", async () => {
  await installModule();
  expect(await send("handback")).toMatch(/^done/);
  await newTask().followHandback(Date.now());
  expect([...active]).toEqual([]);
  configuredModules = [];
  await newTask().followHandback(Date.now());
  expect([...active]).toEqual(["shop.service"]);
  active.clear();
  await newTask().followHandback(Date.now());
  expect([...active]).toEqual([]);
});

test("a handback order expires if the module stays installed", async () => {
  await installModule();
  await send("handback");
  await newTask().followHandback(Date.now() + 3_600_000);
  configuredModules = [];
  await newTask().followHandback(Date.now());
  expect([...active]).toEqual([]);
});

const damageRecord = (): void => writeFileSync(join(folder, "protect.json"), "0\n{}\n");

test("a damaged record keeps the module installed, and is never read as no active unit", async () => {
  await installModule();
  damageRecord();
  expect(await send("handback")).toMatch(/^failed: \S+protect.json is damaged/);
  configuredModules = [];
  expect(await send("restore")).toMatch(/^failed: \S+protect.json is damaged/);
  expect(await send("prepare")).toMatch(/^failed: \S+protect.json is damaged/);
});

test("an earlier job's damaged record does not block the next job", async () => {
  damageRecord();
  expect(await send("record")).toBe("done: Active: shop.service.");
});

test("a handback order waits while the standby is started", async () => {
  await installModule();
  pair.isPeerStarted = true;
  expect(await send("handback")).toMatch(/^running: The standby/);
});

test("the units stay stopped if the standby has caught up during the removal", async () => {
  await installModule();
  const task = newTask();
  await send("handback", [], undefined, task);
  pair.isPeerCurrent = true;
  configuredModules = [];
  await task.followHandback(Date.now());
  expect(await send("restore")).toMatch(/^failed: The standby may have taken over/);
  expect([...active]).toEqual([]);
});
