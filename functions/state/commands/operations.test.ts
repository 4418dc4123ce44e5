import { beforeEach, describe, expect, test, vi } from "vitest";
import type { CommandResult, Operation } from "#model/contract/agent/commands.ts";
import { memoryControlPlane } from "../../testing/memory-control-plane.ts";
import type { ControlPlane } from "../control-plane.ts";
import { markIfIdle } from "./operation-activity.ts";
import {
  createOperation,
  OPERATION_MS,
  operationId,
  type Plan,
  pendingCommands,
  STEP_START_MS,
  saveResult,
  sweepOperations,
} from "./operations.ts";

let nowMs: number;
let cp: ControlPlane;
beforeEach(() => {
  nowMs = 1_800_000_000_000;
  cp = memoryControlPlane({ nowMs: () => nowMs });
});

const STOP: Plan = {
  moduleId: "shop",
  kind: "stop",
  actor: "person:ann",
  phases: [["node2"], ["node1"]],
};
const MAINTENANCE: Plan = { ...STOP, kind: "maintenance-on", phases: [["node1", "node2"]] };

async function stop(id = "op_1"): Promise<Operation> {
  const created = await createOperation(cp, "prod", id, "a", STOP);
  if (!created.ok) throw new Error(created.error.message);
  return created.value;
}
const ids = async (node: string) =>
  (await pendingCommands(cp, "prod", node)).map((command) => command.id);
const report = (node: string, id: string, outcome: CommandResult["outcome"] = "done") =>
  saveResult(cp, "prod", node, { id, outcome, text: "so it was" });
const stored = async () => (await cp.operations.read("prod", "op_1"))?.value.operation;
const state = async () => (await stored())?.state;

async function sweepAfter(delayMs: number): Promise<void> {
  nowMs += delayMs;
  await sweepOperations(cp, "prod");
}

describe("an operation", () => {
  test("starts a phase only when the previous phase is done", async () => {
    await stop();
    expect(await ids("node2")).toEqual(["op_1.0.0"]);
    expect(await ids("node1")).toEqual([]);
    expect(await report("node2", "op_1.0.0", "running")).toBe(true);
    expect(await ids("node1")).toEqual([]);
    await report("node2", "op_1.0.0");
    expect(await ids("node1")).toEqual(["op_1.1.0"]);
    await report("node1", "op_1.1.0");
    expect(await state()).toBe("done");
    const logged = await cp.events.after("prod", 0, 10);
    expect(logged.filter((event) => event.kind === "commandFinished")).toHaveLength(1);
  });

  test("fails when a step fails, and delivers no further steps", async () => {
    await stop();
    await report("node2", "op_1.0.0", "refused");
    expect(await state()).toBe("failed");
    expect(await ids("node1")).toEqual([]);
    expect(await report("node2", "op_1.0.0")).toBe(false);
  });

  test("accepts a result only from the step's node", async () => {
    await stop();
    expect(await report("node1", "op_1.0.0")).toBe(false);
    expect(await report("node2", "op_1.9.0")).toBe(false);
    expect(await report("node2", "op_2.0.0")).toBe(false);
    expect(await state()).toBe("running");
  });

  test("expires if not started in time, and is not delivered afterwards", async () => {
    await stop();
    nowMs += STEP_START_MS - 1;
    expect(await ids("node2")).toHaveLength(1);
    nowMs += 1;
    expect(await ids("node2")).toEqual([]);
    await sweepOperations(cp, "prod");
    expect(await state()).toBe("unknown");
    expect(await ids("node1")).toEqual([]);
  });

  test("becomes unknown when a node does not respond, and a late result does not resume it", async () => {
    await stop();
    await sweepAfter(STEP_START_MS);
    expect((await stored())?.text).toBe("stop shop: outcome unknown: node2 did not respond");
    await report("node2", "op_1.0.0");
    // The next phase must not start after the operation has been reported as ended.
    expect(await state()).toBe("unknown");
    expect(await ids("node1")).toEqual([]);
  });

  test("changes from unknown to done when the last result arrives late", async () => {
    await stop();
    await report("node2", "op_1.0.0");
    await report("node1", "op_1.1.0", "unknown");
    expect(await state()).toBe("unknown");
    await report("node1", "op_1.1.0");
    expect(await state()).toBe("done");
    expect(await report("node1", "op_1.1.0", "failed")).toBe(false);
  });

  test("measures a phase's timeout from the end of the previous phase", async () => {
    await stop();
    await report("node2", "op_1.0.0", "running");
    nowMs += STEP_START_MS * 3;
    await report("node2", "op_1.0.0");
    const [next] = await pendingCommands(cp, "prod", "node1");
    expect(next?.remainingMs).toBe(STEP_START_MS);
  });

  test("for maintenance is done once one node confirms, since that node informs its peer", async () => {
    await createOperation(cp, "prod", "op_1", "a", MAINTENANCE);
    await report("node1", "op_1.0.0");
    await sweepAfter(STEP_START_MS);
    expect(await state()).toBe("done");
    expect((await stored())?.text).toContain(
      "node2 did not respond: its peer will relay the change",
    );
  });

  test("for maintenance is unknown if no node confirms", async () => {
    await createOperation(cp, "prod", "op_1", "a", MAINTENANCE);
    await sweepAfter(STEP_START_MS);
    expect(await state()).toBe("unknown");
  });

  test("that is still running at its deadline becomes unknown", async () => {
    await stop();
    await report("node2", "op_1.0.0", "running");
    await sweepAfter(OPERATION_MS);
    expect(await state()).toBe("unknown");
  });

  test("is created once per idempotency key, and reusing the key for another request conflicts", async () => {
    const id = operationId("prod", "person:ann", "key-1");
    expect(operationId("prod", "person:bob", "key-1")).not.toBe(id);
    const first = await stop(id);
    expect(await stop(id)).toEqual(first);
    const other = await createOperation(cp, "prod", id, "b", STOP);
    expect(other.ok ? "" : other.error.code).toBe("conflict");
    expect(await cp.operations.list("prod")).toHaveLength(1);
  });
});

describe("the idle mark", () => {
  test("saves listing operations until the next command", async () => {
    await markIfIdle(cp, "prod");
    const list = vi.spyOn(cp.records, "list");
    expect(await ids("node2")).toEqual([]);
    expect(list).not.toHaveBeenCalled();
    await stop();
    expect(await ids("node2")).toHaveLength(1);
  });

  test("is not set while a command is being created or runs", async () => {
    const write = cp.operations.write.bind(cp.operations);
    vi.spyOn(cp.operations, "write").mockImplementationOnce(async (...record) => {
      await markIfIdle(cp, "prod");
      return write(...record);
    });
    await stop();
    await report("node2", "op_1.0.0", "running");
    nowMs += OPERATION_MS / 2;
    await markIfIdle(cp, "prod");
    expect(await ids("node2")).toHaveLength(1);
  });
});

test.each<[Partial<Plan>, number | undefined]>([
  [{ kind: "start" }, undefined],
  [{ kind: "start", dataFrom: "node1" }, undefined],
  [{ kind: "start", dataFrom: "node2" }, 3],
  [{ kind: "stop" }, undefined],
  [{ kind: "stop", node: "node2" }, 3],
  [{ kind: "switchover" }, 3],
])("node2's step of %j is bound to epoch %s", async (plan, epoch) => {
  await createOperation(cp, "prod", "op_1", "a", { ...STOP, ...plan, epoch: 3 });
  const commands = await pendingCommands(cp, "prod", "node2");
  expect(commands.map((command) => command.epoch)).toEqual([epoch]);
});

test("the secondary starts again, on its old version, if the primary rejects a new one", async () => {
  await createOperation(cp, "prod", "op_1", "a", {
    ...STOP,
    kind: "restart",
    phases: [["node2"], ["node1"], ["node1", "node2"]],
    phaseKinds: ["stop", "stop", "start"],
    applies: { version: 2, sha256: "a".repeat(64) },
  });
  await report("node2", "op_1.0.0");
  await report("node1", "op_1.1.0", "failed");
  const commands = await pendingCommands(cp, "prod", "node2");
  expect(commands.map(({ kind, applies }) => [kind, applies])).toEqual([["start", undefined]]);
  expect([await state(), await ids("node1")]).toEqual(["failed", []]);
});
