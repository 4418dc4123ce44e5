import { expect, test } from "vitest";
import { findRelatedUnits } from "../processes/related-units.ts";
import { fakeUnits } from "../processes/testing/fake-units.ts";
import { formatUnitList, parseUnitList } from "../processes/unit-list.ts";
import { type ContainerExit, UnitWatch } from "./unit-watch.ts";

const ACTIVE = "ActiveState=active";
const GROUP = `${ACTIVE}; Type=oneshot; RemainAfterExit=yes; Wants=b.service`;
const CRASHED: ContainerExit = { name: "web", hasExited: true, isCompleted: false };
const COMPLETED: ContainerExit = { name: "migration", hasExited: true, isCompleted: true };
const trigger = (type: string, state = ACTIVE) => ({
  [`app.${type}`]: `${state}; Triggers=app.service; WantedBy=multi-user.target`,
});

function watchApp(units: Record<string, string>, auxiliary: readonly string[] = [], retryMs = 0) {
  const node = {
    containers: [] as string[],
    started: [] as string[],
    exit: null as ContainerExit | null,
    nowMs: 0,
  };
  const read = fakeUnits(units);
  const watch = new UnitWatch(
    {
      read,
      findContainers: () => node.containers,
      startedContainers: async () => node.started,
      hasContainerMonitor: () => false,
      inspect: async () => node.exit,
      nowMs: () => node.nowMs,
    },
    retryMs,
  );
  const check = async (): Promise<string> => {
    const claimed = parseUnitList(formatUnitList(await findRelatedUnits(["app"], read), auxiliary));
    const { status, detail, warnings = [] } = await watch.check(claimed);
    return [`${status}: ${detail}`, ...warnings].join("; ");
  };
  return { node, check };
}

test.each<[string, Record<string, string>, string]>([
  ["a dead part", { "app.service": GROUP, "b.service": "" }, "down: b.service is not active"],
  ...[
    "Type=forking; ExecStart=/usr/bin/podman pod start --pod-id-file=/run/app.pod-id",
    "Type=forking; ExecStart=/usr/bin/podman start 11d4646ba41b-infra",
    "Type=simple; RemainAfterExit=yes; ExecStart=/bin/true",
  ].map((group): [string, Record<string, string>, string] => [
    `a dead part of a unit with ${group}`,
    { "app.service": `${ACTIVE}; ${group}; Wants=b.service`, "b.service": "BindsTo=app.service" },
    "down: b.service is not active",
  ]),
  ["a skipped part", { "app.service": GROUP, "b.service": "ConditionResult=no" }, "up: active"],
  ["an idle socket service", { "app.service": "", ...trigger("socket") }, "up: idle"],
  [
    "a crashed socket service",
    { "app.service": "ActiveState=failed", ...trigger("socket") },
    "down: not active",
  ],
  [
    "a stopped socket",
    { "app.service": ACTIVE, ...trigger("socket", "") },
    "down: app.socket is not active",
  ],
  [
    "a failed job",
    { "app.service": "ActiveState=failed; Type=oneshot; Restart=no", ...trigger("timer") },
    "up: idle; app.service has failed",
  ],
  [
    "a stopped helper",
    { "app.service": `${ACTIVE}; Wants=b.service`, "b.service": "PartOf=app.service" },
    "up: active; b.service is not active",
  ],
  [
    "a helper that is starting",
    { "app.service": `${ACTIVE}; Wants=b.service`, "b.service": "PartOf=app.service; Job=7" },
    "up: active",
  ],
  [
    "a stopped requirement",
    { "app.service": `${ACTIVE}; Requires=b.service`, "b.service": "" },
    "down: b.service is not active",
  ],
  [
    "a daemon's stopped timer",
    { "app.service": ACTIVE, ...trigger("timer", "") },
    "up: active; app.timer is not active",
  ],
  [
    "compose without containers",
    { "app.service": `${ACTIVE}; ExecStart=podman-compose up` },
    "unknown: no container has started",
  ],
])("%s", async (_, units, expected) => {
  expect(await watchApp(units).check()).toBe(expected);
});

test("an init script's unit is down when its daemon has died", async () => {
  const units = { "app.service": `${ACTIVE}; Type=forking; SubState=running` };
  const { check } = watchApp(units);
  expect(await check()).toBe("up: active");
  units["app.service"] = `${ACTIVE}; Type=forking; SubState=exited`;
  expect(await check()).toBe("down: without a process");
});

test.each<[string, string[], ContainerExit | null, string]>([
  ["crashes", ["a"], CRASHED, "down: container web is not running"],
  ["is removed", ["a"], null, "down: container b is not running"],
  ["completes", ["a"], COMPLETED, "up: active"],
  ["is created again", ["a", "c"], null, "up: active"],
])("a container that %s", async (_, containers, exit, expected) => {
  const { node, check } = watchApp({ "app.service": ACTIVE });
  node.containers = ["a", "b"];
  await check();
  Object.assign(node, { containers, exit, nowMs: 100_000 });
  expect([await check(), await check()]).toEqual([expected, expected]);
});

test.each<[string, ContainerExit | null, string]>([
  ["crashes", CRASHED, "down: container web is not running"],
  ["completes", COMPLETED, "up: active"],
  ["removes itself", null, "up: active"],
  ["runs without a scope", { ...CRASHED, hasExited: false }, "up: active"],
])("a container that %s before the first check", async (_, exit, expected) => {
  const { node, check } = watchApp({ "app.service": ACTIVE });
  Object.assign(node, { containers: ["a"], started: ["a", "b"], exit });
  expect(await check()).toBe(expected);
  node.nowMs = 100_000;
  expect(await check()).toBe(expected);
});

test("a listed unit that is declared auxiliary only causes a warning", async () => {
  expect(await watchApp({ "app.service": "" }, ["app"]).check()).toBe(
    "up: idle; app.service is not active",
  );
});

test("a unit of a stack may fail and be restarted by systemd, but only just after the start", async () => {
  const { node, check } = watchApp(
    { "app.service": "ActiveState=activating; SubState=auto-restart" },
    [],
    60_000,
  );
  expect(await check()).toBe("unknown: systemd is restarting app.service");
  node.nowMs = 60_000;
  expect(await check()).toBe("down: not active");
});

test.each([
  ["is being cleaned up", "ActiveState=deactivating; SubState=stop-post"],
  ["waits for its start job", "ActiveState=inactive; SubState=dead; Job=7"],
  ["runs ExecStartPre", "ActiveState=activating; SubState=start-pre"],
  ["is not ready yet", "ActiveState=activating; SubState=start"],
])("a retrying unit of a stack that %s is down only after the first minute", async (_, state) => {
  const { node, check } = watchApp({ "app.service": `${state}; Restart=always` }, [], 60_000);
  expect(await check()).toBe("unknown: systemd is restarting app.service");
  node.nowMs = 60_000;
  expect(await check()).toBe("down: not active");
});

test.each([
  "ActiveState=failed; Restart=always",
  "ActiveState=inactive; Restart=always",
  "ActiveState=deactivating; Restart=no",
])("a unit of a stack that systemd will not restart is down at once: %s", async (state) => {
  expect(await watchApp({ "app.service": state }, [], 60_000).check()).toBe("down: not active");
});
