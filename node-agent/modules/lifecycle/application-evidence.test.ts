/** Tests which processes belong to a mirror's application, and which checkers decide its status. */
import { setImmediate } from "node:timers/promises";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { parseUserConfig } from "#model/module/parse-user-config.ts";
import { commandLineOf } from "../../platform/proc/process-table.ts";
import { systemTimers } from "../../platform/timers.ts";
import { down, up } from "../checkers/checker.ts";
import { CheckerSet } from "../checkers/checker-set.ts";
import { scanMountUsers } from "../processes/scan-mount-users.ts";
import { Checks } from "./checks.ts";
import type { OutageProbe } from "./planned-outages.ts";
import { Service } from "./service.ts";
import { hostParts } from "./service-parts.ts";
import { TestModule, until } from "./testing/test-module.ts";

vi.mock("../../platform/systemd/unit-control.ts", () => ({ openSystemd: () => null }));
vi.mock("../processes/scan-mount-users.ts");

let files: TestModule;
let service: Service;
/** The status at the last event, which is when a module publishes and reports. */
let published: string;

beforeEach(() => {
  files = new TestModule();
  vi.spyOn(systemTimers, "after").mockImplementation((delayMs, fire) => {
    const timer = setTimeout(fire, delayMs / 100);
    return { cancel: () => clearTimeout(timer) };
  });
  vi.mocked(scanMountUsers).mockResolvedValue({ users: [], isComplete: true });
});
afterEach(async () => {
  service.close();
  await files.close();
});

function open(elements = "", outageProbe?: OutageProbe) {
  const parsed = parseUserConfig(`<safe><service mode="mirror">
    <heart><heartbeat name="default"/></heart><user/>${elements}</service></safe>`);
  if (!parsed.ok) throw new Error(JSON.stringify(parsed));
  const parts = hostParts({
    moduleId: "shop",
    nodeId: "node1",
    config: parsed.value.config,
    directories: files.directories,
    containment: files.containment,
    mountPoints: [],
    sparedProcessIds: () => [],
    areAddressesMovedByArp: false,
    nowUnixMs: () => performance.now(),
  });
  const newChecks: typeof parts.newChecks = (reactions) =>
    new Checks({
      ...reactions,
      config: parts.config,
      timers: systemTimers,
      nowUnixMs: () => performance.now(),
      outageProbe,
      newSet: () => vi.mockObject(CheckerSet.prototype),
    });
  service = new Service({
    parts: outageProbe === undefined ? parts : { ...parts, newChecks },
    beforeServing: async () => true,
    isInMaintenance: () => true,
    save: () => undefined,
    onEvent: () => {
      published = service.application.status.kind;
    },
  });
  return parts;
}

const customChecker = (when: string) =>
  `<check><custom ident="app" when="${when}" exec="check" action="restart"/></check>`;

/** Leaves a process as an earlier agent would, without the name of one of the module's scripts. */
async function startOrphan(seconds: number, args: string[] = []): Promise<number> {
  const script = `orphan${seconds}`;
  files.script(script, `sleep ${seconds}; true`);
  files.scripts().run({ script, arguments: args, kind: "other" });
  const find = () =>
    files.containment.processIds().find((id) => commandLineOf(id) === `sleep ${seconds}`);
  await until(() => find() !== undefined);
  return find() ?? 0;
}

async function start(): Promise<void> {
  service.setTarget("PRIM", "start");
  await until(() => service.state === "PRIM" && !service.view.runsScripts);
}

test.each(["WAIT", "PRIM"] as const)(
  "from PRIM to %s, the previous release's processes are found by their open files and by <proc>",
  async (to) => {
    await startOrphan(4001);
    const ids = [await startOrphan(4002), await startOrphan(4003)] as const;
    const users = [{ processId: ids[0], how: "open file" }] as const;
    vi.mocked(scanMountUsers).mockResolvedValue({ users, isComplete: true });
    const { processes } = open(
      '<errd><proc name="sleep" argregex="4003" class="prim" action="restart"/></errd>',
    );
    service.adopt("PRIM");
    const names = (await processes.leftovers("PRIM", to)).map(({ name }) => name);
    expect(new Set(names)).toEqual(new Set(ids.map((id) => `sleep (pid ${id})`)));
    expect(await processes.leftovers("SECOND", "WAIT")).toEqual([]);
  },
);

test("adoption kills the previous agent's custom checker, and not the application", async () => {
  const application = await startOrphan(4001);
  const checker = await startOrphan(4002, ["shop", "custom.app"]);
  open(customChecker("prim"));
  service.adopt("PRIM");
  await until(() => commandLineOf(checker) === "");
  expect(commandLineOf(application)).toBe("sleep 4001");
});

test.each([
  [["start_prim"], "both", "failed"],
  [["start_both", "start_prim"], "both", "failed"],
  [["start_prim"], "prim", "up"],
  [["start_both"], "both", "up"],
])("if %j fails and a class %s checker passes, the status is %s", async (scripts, when, kind) => {
  for (const script of scripts) files.script(script, "exit 1");
  open(customChecker(when));
  await start();
  service.checks.set("custom.app", up("running"));
  expect(published).toBe(kind);
  expect(service.application.error).toContain(scripts.at(-1));
});

test("a primary reports which checker it is waiting for", () => {
  open(customChecker("prim"));
  service.adopt("PRIM");
  expect(service.application.problems({ moduleId: "app", nodeId: "node1" })).toMatchObject([
    { text: "waiting for checker custom.app" },
  ]);
});

test.each([
  ["a start", start],
  ["adoption", () => service.adopt("PRIM")],
])("a custom checker without a result becomes optional after %s", async (_, begin) => {
  open(customChecker("prim"));
  await begin();
  await until(() => published === "up");
  expect(service.application.problems({ moduleId: "app", nodeId: "node1" })).toEqual([]);
});

test("without systemd, a start does not wait for a service checker", async () => {
  open('<errd><proc name="shop" service="yes" class="prim" action="restart"/></errd>');
  await start();
  expect(published).toBe("up");
});

test.each([
  [true, []],
  [false, ["shop.service"]],
])("cleanUp keeps recorded units unless all were killed (%s: %j)", async (isComplete, units) => {
  const { store, fence } = open();
  vi.spyOn(fence, "kill").mockResolvedValue({ ...(await fence.kill(100)), isComplete });
  store.update({ units: ["shop.service"] });
  await service.cleanUp();
  expect(store.record.units).toEqual(units);
});

test("a systemctl restart before the first check prolongs the start, until the restart fails", async () => {
  let isRestarting = true;
  open('<errd><proc name="shop" service="yes" class="prim" action="restart"/></errd>', {
    nowMs: () => 1,
    find: async (lastUpMs) => (isRestarting && lastUpMs !== undefined ? "restart" : null),
  });
  await start();
  service.checks.set("proc.shop", down("not active"));
  await setImmediate();
  expect([published, service.application.error]).toEqual(["starting", null]);
  isRestarting = false;
  service.checks.set("proc.shop", down("not active"));
  await setImmediate();
  expect(published).toBe("failed");
  expect(service.application.startError).toContain("proc.shop is down");
});
