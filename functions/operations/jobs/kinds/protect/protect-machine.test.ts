import { beforeEach, describe, expect, test } from "vitest";
import type { Job } from "#model/contract/jobs/jobs.ts";
import { assert } from "#model/shared/assert.ts";
import { ok } from "#model/shared/result.ts";
import { machinePlan } from "#model/testing/machine-plan.ts";
import { predecessorOf } from "../../../../access/nodes/predecessor.ts";
import { TestProtect } from "../../../../testing/test-protect.ts";
import { cancelProtect } from "./start-protect.ts";

const UNTIL_COPY = ["equipSource node1", "equipStandby node2", "copy node1"];
const UNTIL_CHECK = [...UNTIL_COPY, "start node1", "confirm node1"];

let site: TestProtect;
beforeEach(async () => {
  site = await TestProtect.open();
  site.capabilities = ["machineRuntime"];
  await site.act();
});

const start = (): Promise<Job> => site.start({ plan: machinePlan() });
const run = async (): Promise<Job> => site.until(await start());

async function cancelResync(): Promise<Job> {
  site.canResync = false;
  const job = await site.until(await start(), ({ tasks }) =>
    tasks.some(({ steps }) =>
      steps.some(({ kind, state }) => kind === "protected" && state === "running"),
    ),
  );
  await site.answering(cancelProtect(site.deps, "prod", job.id, "person:bob"));
  return await site.until(job);
}

test("the standby starts only once the machine has been checked", async () => {
  expect((await run()).state).toBe("done");
  expect(site.actions).toEqual([...UNTIL_CHECK, "start node2", "conclude node1"]);
});

test("a node of an earlier release is refused", async () => {
  site.capabilities = [];
  await site.act();
  await expect(start()).rejects.toThrow("node1 cannot run a machine");
});

test("a failed copy is cleaned up, and no module is created", async () => {
  site.errors.set("copy node1", "No space left on device");
  expect((await run()).text).toContain("No space left on device");
  expect(site.actions).toEqual([...UNTIL_COPY, "restore node1"]);
});

test("a service that fails in the machine returns the node to its originals", async () => {
  site.errors.set("confirm node1", "db.service failed");
  expect((await run()).text).toContain("db.service failed");
  expect(site.actions).toEqual([...UNTIL_CHECK, "handback node1", "restore node1"]);
});

test("a failed service is found although its closed port keeps the module from being ready", async () => {
  const inside = { sizeBytes: 2, freeBytes: 1, failedUnits: ["db.service"] };
  site.started = { readiness: "NotReady", machine: { image: "/i", isRunning: true, inside } };
  site.errors.set("confirm node1", "db.service failed");
  expect((await run()).text).toContain("db.service failed");
});

test("the standby's image is deleted after the changes have been copied back", async () => {
  await cancelResync();
  expect(site.actions.slice(-4)).toEqual([
    "stop node2",
    "handback node1",
    "restore node1",
    "discard node2",
  ]);
});

test("the standby keeps its image if the changes cannot be copied back", async () => {
  site.errors.set("restore node1", "No space left on device");
  expect((await cancelResync()).text).toContain("The rollback stopped");
  expect(site.actions.at(-1)).toBe("restore node1");
});

test("a machine whose changes would not fit stays installed, and its standby starts again", async () => {
  site.errors.set("handback node1", "the changes need 2 GiB");
  expect((await cancelResync()).text).toContain("the changes need 2 GiB");
  expect(site.actions.slice(-3)).toEqual(["stop node2", "handback node1", "start node2"]);
  expect((await site.cluster()).modules).toHaveLength(1);
});

test("the machine serves again if the copy back fails after the module's removal", async () => {
  site.errors.set("restore node1", "No space left on device");
  site.canBootAgain = true;
  expect((await cancelResync()).text).toMatch(/No space left on device.*node1 serves shop/u);
  expect(site.actions.slice(-3)).toEqual(["restore node1", "force-primary node1", "start node2"]);
  expect((await site.cluster()).modules).toHaveLength(1);
});

test("a node that does not clean up causes no rollback", async () => {
  site.pending.add("conclude node1");
  expect((await run()).state).toBe("done");
});

describe("in a cluster of one node", () => {
  const plan = machinePlan({ request: { machine: { from: "10.0.0.50" } }, standby: null });
  const nodeIds = async () => (await site.cluster()).settings.nodes.map(({ id }) => id);

  beforeEach(async () => {
    site = await TestProtect.open(["node1"]);
    site.capabilities = ["machineRuntime"];
    await site.act();
  });

  test("the job declares the standby, and the first VM that joins as it starts the module", async () => {
    expect(await predecessorOf(site.cp, "prod", "node2")).toBeNull();
    const { text } = await site.until(await site.start({ plan }));
    expect(text).toMatch(/Unprotected until node2 joins.*token create node2/u);
    expect(site.actions).toEqual([
      ...UNTIL_CHECK.filter((one) => !one.endsWith("2")),
      "conclude node1",
    ]);
    expect(await nodeIds()).toEqual(["node1", "node2"]);
    // The standby's address makes the primary's agent restart, whose first report has no module.
    await site.cp.reports.change("prod", "node1", (stored) => {
      assert(stored !== null, "node1 has reported");
      return ok({ ...stored, report: { ...stored.report, modules: [] } });
    });
    expect(await predecessorOf(site.cp, "prod", "node2")).toMatchObject({
      modules: [{ id: "shop", isWanted: true }],
    });
  });

  test("a rollback removes the standby again", async () => {
    site.errors.set("confirm node1", "db.service failed");
    expect((await site.until(await site.start({ plan }))).text).toContain("On 10.0.0.50: ");
    expect(await nodeIds()).toEqual(["node1"]);
  });
});
