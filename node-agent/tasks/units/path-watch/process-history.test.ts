import { spawnSync } from "node:child_process";
import { expect, onTestFinished, test } from "vitest";
import { cgroupOf } from "../../../platform/proc/cgroups.ts";
import { type ProcessEvent, ProcessEvents } from "../../../platform/process-events.ts";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";
import { ProcessHistory } from "./process-history.ts";

test.runIf(IS_PRIVILEGED)(
  `an exited grandchild gets its own name and its running ancestor's cgroup${IS_PRIVILEGED ? "" : " (needs root)"}`,
  () => {
    const history = new ProcessHistory(new ProcessEvents());
    onTestFinished(() => history.close());
    // More records than one ring holds.
    spawnSync("sh", ["-c", "for i in $(seq 1000); do (:); done"]);
    const origin = { cgroup: cgroupOf(process.pid), runningId: process.pid };
    for (let round = 0; round < 3; round += 1) {
      const id = Number(spawnSync("sh", ["-c", "readlink /proc/self; exit"]).stdout);
      expect(history.originOf(id, cgroupOf)).toEqual(origin);
      expect(history.nameOf(id, origin)).toBe("readlink");
    }
  },
);

function cgroupsAfter(batches: readonly (ProcessEvent[] | "gap")[], ids: readonly number[]) {
  const queue = [...batches];
  const take = () => {
    const next = queue.shift() ?? [];
    return next === "gap" ? { events: [], isComplete: false } : { events: next, isComplete: true };
  };
  const history = new ProcessHistory({ take, close: () => undefined });
  history.remember(7, "/daemon.service", "daemon");
  return ids.map((id) => history.originOf(id, (one) => (one === 1 ? "/init" : ""))?.cgroup);
}

const fork = (processId: number, parentId: number, atMs = 0): ProcessEvent => ({
  ...{ kind: "fork", processId, parentId, atMs },
});
const service: ProcessEvent = { kind: "cgroup", processId: 1, text: "/hook.service", atMs: 0 };

test("only the first process that systemd forks after it creates a service belongs to that service", () => {
  const events = [service, fork(10, 1), fork(11, 1), fork(12, 10), service, fork(13, 1, 5000)];
  const expected = ["/hook.service", "/init", "/hook.service", "/init"];
  expect(cgroupsAfter([events], [10, 11, 12, 13])).toEqual(expected);
});

test("a daemon's cgroup is known after its exit, until its id is reused", () => {
  const exit: ProcessEvent = { kind: "exit", processId: 7, parentId: 1, atMs: 0 };
  expect(cgroupsAfter([[], [exit]], [7])).toEqual(["/daemon.service"]);
  expect(cgroupsAfter([[], [exit, fork(7, 1)]], [7])).toEqual(["/init"]);
  expect(cgroupsAfter([[fork(8, 1)], "gap"], [7, 8])).toEqual(["/daemon.service", undefined]);
});
