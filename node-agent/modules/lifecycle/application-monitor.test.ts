import { describe, expect, onTestFinished, test, vi } from "vitest";
import { parseUserConfig } from "#model/module/parse-user-config.ts";
import { failsDoctor, rulesOutProtected } from "#model/problems/problem.ts";
import { ApplicationMonitor } from "./application-monitor.ts";
import { NEW_APPLICATION_RECORD } from "./application-store.ts";

const MACHINE = '<var name="MACHINE_IMAGE" value="/data/root.img"/>';

/** A start whose checker never passes. */
function start(variable: string, timeout: string) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const parsed = parseUserConfig(`<safe><service mode="mirror">
    <heart><heartbeat name="default"/></heart><rfs><replicated dir="/data"/></rfs>
    <user starttimeout="${timeout}" startfailure="stopstart">${variable}</user>
    <check><command ident="services" when="prim" exec="check" action="noaction"/></check></service></safe>`);
  if (!parsed.ok) throw new Error(JSON.stringify(parsed));
  const view = { state: "PRIM" as const, target: "PRIM" as const, runsScripts: true, script: null };
  const giveUp = vi.fn();
  const check = { status: "init" };
  const store = {
    record: { ...NEW_APPLICATION_RECORD, isStarting: true },
    update: (change: object) => Object.assign(store.record, change),
  };
  const monitor = new ApplicationMonitor({
    config: parsed.value.config,
    timers: {
      after(ms, run) {
        const timer = setTimeout(run, ms);
        return { cancel: () => clearTimeout(timer) };
      },
    },
    store,
    view: () => view,
    evidence: (name) => ({ name, status: check.status, detail: "" }),
    isOutagePlanned: () => false,
    alarm: () => undefined,
    isInMaintenance: () => false,
    hasSuccessor: () => true,
    retries: () => ({ isBackingOff: false, retryDelayMs: 0 }),
    giveUp,
  });
  monitor.adopt();
  return { monitor, view, giveUp, check };
}

const pass = (seconds: number) => vi.advanceTimersByTime(seconds * 1_000);

test.for([
  ["1m", 50],
  ["2h", 300],
] as const)(
  "with a start timeout of %s, a booted machine with a closed port keeps running",
  ([timeout, seconds]) => {
    const { monitor, view, giveUp } = start(MACHINE, timeout);
    pass(10);
    view.runsScripts = false;
    pass(seconds - 1);
    expect(monitor.isStarting).toBe(true);
    pass(1);
    expect(monitor.isStarting).toBe(false);
    pass(3 * 3_600);
    expect(giveUp).not.toHaveBeenCalled();
  },
);

test("a machine that does not boot in time gives up its role", () => {
  const { giveUp } = start(MACHINE, "1m");
  pass(60);
  expect(giveUp).toHaveBeenCalledWith("stopstart", expect.stringContaining("timed out"));
});

test("another application whose checker does not pass in time gives up its role", () => {
  const { view, giveUp } = start("", "10m");
  view.runsScripts = false;
  pass(600);
  expect(giveUp).toHaveBeenCalledWith("stopstart", expect.stringContaining("command.services"));
});

describe("a secondary whose start as the primary has failed", () => {
  const names = { moduleId: "shop", nodeId: "node2" };

  function failedStart(beforeHandover?: (started: ReturnType<typeof start>) => void) {
    const started = start(MACHINE, "1m");
    const { monitor, view } = started;
    monitor.onScriptEnded(
      { script: "start_prim", kind: "start", arguments: [] },
      "start_prim exited 1",
    );
    view.runsScripts = false;
    beforeHandover?.(started);
    monitor.onTransition("PRIM", "SECOND");
    Object.assign(view, { state: "SECOND", target: "SECOND" });
    return monitor;
  }

  test("rules out Protected and fails doctor, with the cause", () => {
    const problems = failedStart().problems(names).filter(rulesOutProtected).filter(failsDoctor);
    expect(problems).toMatchObject([
      { text: expect.stringMatching(/did not start on node2.*start_prim exited 1/) },
    ]);
  });

  test.for(["onStartProved", "acknowledge"] as const)("is a standby again after %s", (event) => {
    const monitor = failedStart();
    monitor[event]();
    expect(monitor.problems(names)).toEqual([]);
  });

  test("is a standby if a checker had found the application running", () => {
    const monitor = failedStart(({ monitor, check }) => {
      check.status = "up";
      monitor.onCheckerResult();
    });
    expect(monitor.problems(names)).toMatchObject([{ code: "lastStartFailed" }]);
  });
});
