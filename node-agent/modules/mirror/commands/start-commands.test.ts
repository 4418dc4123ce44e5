import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { ModuleRig } from "../testing/module-rig.ts";
import { start } from "./start-commands.ts";

let rig: ModuleRig;
beforeEach(() => {
  rig = new ModuleRig();
});
afterEach(() => rig.close());

/** Runs `start` with waits that take one heartbeat each. */
function runStart(node?: string) {
  const until = async (isTrue: () => boolean): Promise<boolean> => {
    await new Promise((resolve) => setImmediate(resolve));
    rig.tick();
    return isTrue();
  };
  const command = {
    id: "1",
    operationId: "1",
    moduleId: "shop",
    kind: "start",
    node,
    actor: "local",
    remainingMs: 0,
  } as const;
  return start(command, { module: rig.module, until }, 100_000);
}

test.each([
  [{ isUp: true }, "done", "started"],
  [{ isUp: false }, "unknown", "node2 is starting the application"],
  [{ isUp: false, error: "start_prim exited 1" }, "failed", "on node2, start_prim exited 1"],
  [{ isUp: false, isBlocked: true, error: "cannot mount" }, "failed", "on node2, cannot mount"],
])(
  "if the primary publishes %j, a start on the secondary has the outcome %s",
  async (application, outcome, text) => {
    await rig.startAsSecondary();
    rig.peer = rig.peer && { ...rig.peer, application };
    expect(await runStart()).toEqual({ outcome, text: expect.stringContaining(text) });
  },
);

test("a start without a primary has an unknown outcome, or fails if this node has a problem", async () => {
  await rig.module.start("asBefore");
  expect(await runStart()).toMatchObject({ outcome: "unknown" });
  rig.module.problems.set({ code: "directoryMissing", impact: "service", text: "no disk" });
  expect(await runStart()).toEqual({ outcome: "failed", text: "no disk" });
});

test("a first start that needs --data-from fails in maintenance too, which changes its reason", async () => {
  await rig.startAsSecondary();
  const { peer } = rig;
  await rig.close();
  rig = new ModuleRig();
  rig.peer = peer && {
    ...peer,
    role: "waiting",
    epoch: 0,
    primary: null,
    inSync: [],
    historyId: null,
  };
  await rig.module.start("asBefore");
  rig.module.control.command({ kind: "start", dataFrom: null });
  rig.module.control.beginMaintenance({ id: "1", forMs: 600_000, by: "ann", reason: "" });
  await rig.waitFor(() => rig.module.why.includes("--data-from"));
  expect(await runStart()).toEqual({
    outcome: "failed",
    text: expect.stringMatching(/maintenance.*--data-from/),
  });
});

test.each(["unusable", "unconfirmed"] as const)(
  "an %s copy fails the start of its node, but not of the whole module",
  async (kind) => {
    await rig.startAsSecondary();
    rig.peer = rig.peer && { ...rig.peer, application: { isUp: true } };
    vi.spyOn(rig.module.copy, "status", "get").mockReturnValue({ kind, reason: "no disk" });
    rig.module.problems.set({ code: "directoryMissing", impact: "service", text: "no disk" });
    expect(await runStart()).toMatchObject({ outcome: "done" });
    expect(await runStart("node1")).toEqual({ outcome: "failed", text: "no disk" });
  },
);
