import { afterEach, describe, expect, test } from "vitest";
import type { ModuleState, ScriptAction } from "#model/states/lifecycle.ts";
import { SCRIPT_NAMES } from "#model/states/lifecycle.ts";
import { ModuleLifeCycle } from "./life-cycle.ts";
import { TestModule } from "./testing/test-module.ts";

/** The script order of each transition: from, to, action, and the expected calls. */
const TRANSITIONS: readonly (readonly [
  ModuleState,
  ModuleState,
  ScriptAction,
  readonly string[],
])[] = [
  ["STOP", "WAIT", "start", ["transition", "prestart"]],
  ["WAIT", "ALONE", "start", ["transition", "start_both", "start_prim", "start_sec"]],
  ["WAIT", "UP", "start", ["transition", "start_both", "start_prim", "start_sec"]],
  ["WAIT", "PRIM", "start", ["transition", "start_both", "start_prim"]],
  ["WAIT", "SECOND", "start", ["transition", "start_both", "start_second", "start_sec"]],
  ["ALONE", "PRIM", "start", ["stop_sec", "transition"]],
  ["PRIM", "ALONE", "start", ["transition", "start_sec"]],
  ["SECOND", "ALONE", "start", ["stop_second", "transition", "start_prim"]],
  ["ALONE", "SECOND", "stop", ["stop_prim", "stop_prim force", "transition", "start_second"]],
  [
    "PRIM",
    "SECOND",
    "swap",
    ["stop_prim", "stop_prim force", "transition", "start_second", "start_sec"],
  ],
  ["SECOND", "PRIM", "swap", ["stop_sec", "stop_second", "transition", "start_prim"]],
  ["PRIM", "WAIT", "stop", ["stop_prim", "stop_both", "transition"]],
  ["ALONE", "WAIT", "stopwait", ["stop_sec", "stop_prim", "stop_both", "transition"]],
  ["UP", "WAIT", "stop", ["stop_sec", "stop_prim", "stop_both", "transition"]],
  ["SECOND", "WAIT", "stopstart", ["stop_sec", "stop_second", "stop_both", "transition"]],
  [
    "WAIT",
    "STOP",
    "stop",
    [
      "stop_sec force",
      "stop_prim force",
      "stop_second force",
      "stop_both force",
      "poststop",
      "transition",
    ],
  ],
];

/** Each script runs normally, and then again with `force`. */
const twice = (...names: string[]): string[] => names.flatMap((name) => [name, `${name} force`]);
const RESTARTS: readonly (readonly [ModuleState, readonly string[]])[] = [
  [
    "ALONE",
    [...twice("stop_sec", "stop_prim", "stop_both"), "start_both", "start_prim", "start_sec"],
  ],
  ["UP", [...twice("stop_sec", "stop_prim", "stop_both"), "start_both", "start_prim", "start_sec"]],
  ["PRIM", [...twice("stop_prim", "stop_both"), "start_both", "start_prim"]],
  [
    "SECOND",
    [...twice("stop_sec", "stop_second", "stop_both"), "start_both", "start_second", "start_sec"],
  ],
];

let module: TestModule;
afterEach(async () => await module.close());

function lifeCycleIn(state: ModuleState): ModuleLifeCycle {
  module = new TestModule();
  for (const name of SCRIPT_NAMES) module.script(name, `record ${name} "$@"`);
  return new ModuleLifeCycle({
    scripts: module.scripts(),
    stopTimeoutMs: 10_000,
    initial: { state, to: null },
    hooks: { before: async () => undefined, after: async () => undefined },
    save: () => undefined,
    onChange: () => undefined,
    onScript: () => undefined,
  });
}

describe("script order and arguments", () => {
  test.each(TRANSITIONS)("%s to %s by %s", async (from, to, action, calls) => {
    const lifeCycle = lifeCycleIn(from);
    lifeCycle.setTarget(to, action);
    await lifeCycle.settled();
    expect(module.recorded()).toEqual(calls.map((call) => `${call} ${from} ${to} ${action}`));
    expect(lifeCycle.state).toBe(to);
  });

  test.each(RESTARTS)("restart of %s", async (state, calls) => {
    const lifeCycle = lifeCycleIn(state);
    lifeCycle.restart();
    await lifeCycle.settled();
    expect(module.recorded()).toEqual(calls.map((call) => `${call} ${state} ${state} restart`));
    expect(lifeCycle.state).toBe(state);
  });

  test("a restart of selected services passes their names to the scripts", async () => {
    const lifeCycle = lifeCycleIn("PRIM");
    lifeCycle.restart("app, web");
    await lifeCycle.settled();
    expect(module.recorded().at(-1)).toBe("start_prim PRIM PRIM restart -Services app, web");
  });
});
