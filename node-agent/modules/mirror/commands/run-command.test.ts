import { afterEach, beforeEach, expect, test } from "vitest";
import type { NodeCommand } from "#model/contract/agent/commands.ts";
import { assert } from "#model/shared/assert.ts";
import { ModuleRig } from "../testing/module-rig.ts";
import { type CommandTarget, runCommand } from "./run-command.ts";

let rig: ModuleRig;
let target: CommandTarget;
let fullResyncs = 0;
let isEnding = false;
beforeEach(async () => {
  isEnding = false;
  rig = new ModuleRig();
  await rig.module.start("asBefore");
  target = {
    module: rig.module,
    started: Promise.resolve(true),
    until: async (isTrue, limitMs) => {
      if (limitMs === 0) return isTrue();
      await rig.waitFor(isTrue);
      return true;
    },
    requireFullResync: () => {
      fullResyncs += 1;
    },
    hold: () => undefined,
    heldUntilMs: null,
    repair: async () => ({ outcome: "refused", text: "no secondary is in sync" }),
    comparisons: { begin: async () => "no secondary is attached", cancel: () => false },
    get isEnding() {
      return isEnding;
    },
    get isFullyStopped() {
      return rig.module.service.state === "STOP" && rig.module.data.isClosed;
    },
  };
});
afterEach(() => rig.close());

const START = { id: "1", operationId: "1", moduleId: "shop", kind: "start" } as const;
const run = (kind: NodeCommand["kind"], extra: Partial<NodeCommand> = {}) =>
  runCommand({ ...START, kind, remainingMs: 1_000, actor: "person:ann", ...extra }, target);
const isStartSaved = () => rig.store.read().durable?.isStartWanted;

async function startAlone(): Promise<void> {
  await run("start", { dataFrom: "node1" });
  await rig.waitFor(() => rig.module.service.state === "ALONE");
}

test("a command is refused for an absent module, and fails for one that could not be opened", async () => {
  const request = { ...START, remainingMs: 1, actor: "local" };
  expect(await runCommand(request, null)).toMatchObject({ outcome: "refused" });
  const failed = { ...target, started: Promise.resolve(false) };
  expect(await runCommand(request, failed)).toMatchObject({ outcome: "failed" });
});

test("a stop belongs to the job that its command names, whatever its reason says", async () => {
  const job = { id: "patch_1", title: "Patch of prod" };
  await run("stop", { reason: `${job.title} (${job.id})` });
  expect(rig.module).toMatchObject({ stoppingJob: null, isStoppedForChange: false });
  await run("stop", { job });
  expect(rig.module).toMatchObject({ stoppingJob: job, isStoppedForChange: true });
});

test("start with dataFrom succeeds, and stop returns only after the unmount", async () => {
  expect(await run("start", { dataFrom: "node1" })).toMatchObject({ outcome: "done" });
  await rig.waitFor(() => rig.module.service.state === "ALONE");
  expect(await run("stop")).toEqual({ outcome: "done", text: "stopped" });
  expect(rig.calls.at(-1)).toBe("e1 is closed");
});

test("a start that cannot be saved has an unknown outcome, because the write is retried", async () => {
  rig.store.write = () => {
    throw new Error("EIO: quorum.json");
  };
  const answer = await run("start", { dataFrom: "node1" });
  expect(answer).toMatchObject({ outcome: "unknown", text: expect.stringContaining("EIO") });
});

test("a command from an earlier epoch is refused", async () => {
  await startAlone();
  expect(await run("stop", { epoch: 0 })).toMatchObject({ outcome: "refused" });
  expect(rig.module.control.isStartWanted).toBe(true);
});

test("maintenance-on and maintenance-off are saved before they return", async () => {
  const begun = await run("maintenance-on", { forMs: 60_000, operationId: "op1", epoch: 0 });
  expect(begun).toMatchObject({ outcome: "done" });
  expect(begun.text).toMatch(/^in maintenance until .* UTC, by person:ann: no automatic action$/);
  const saved = { id: "op1", forMs: 60_000, by: "person:ann", isOver: false };
  expect(rig.store.read().durable?.maintenance).toMatchObject(saved);
  expect(rig.module.isInMaintenance).toBe(true);
  expect(await run("maintenance-off")).toMatchObject({ outcome: "done" });
  expect(rig.store.read().durable?.maintenance?.isOver).toBe(true);
  expect(await run("maintenance-off")).toMatchObject({ text: "the module is not in maintenance" });
});

test("force-primary logs the actor, the reason and the possible data loss", async () => {
  await startAlone();
  await run("stop");
  await run("force-primary", { reason: "the other burnt down" });
  const logged = rig.events
    .map(({ text }) => text)
    .find((text) => text.includes("forced this node"));
  expect(logged).toContain("person:ann forced this node to be primary: the other burnt down. ");
  expect(logged).toContain("possible data loss is unknown");
  expect(rig.record?.historyId).not.toBe("id1");
});

test("the promotion of a restore logs its source instead of a force and a data loss", async () => {
  await startAlone();
  await run("stop");
  await run("force-primary", { reason: "Restored from backup 0123abcd (restore_1f)" });
  const logged = rig.events.map(({ text }) => text).join("\n");
  expect(logged).toContain("Restored from backup 0123abcd (restore_1f): this node becomes primary");
  expect(logged).not.toMatch(/force|data loss/);
});

test("force-primary with withoutWitness succeeds while the witness is unreachable", async () => {
  await startAlone();
  await run("stop");
  rig.isWitnessUnreachable = true;
  const done = await run("force-primary", { withoutWitness: true });
  expect(done).toMatchObject({ outcome: "done" });
  expect(rig.module.durable.forced).toMatchObject({ by: "person:ann" });
});

test("an impossible switchover or force-primary is refused at once, with the reason", async () => {
  expect(await run("switchover")).toEqual({
    outcome: "refused",
    text: "switchover refused: this node is not primary",
  });
  expect(await run("force-primary", { epoch: 7 })).toEqual({
    outcome: "refused",
    text: "force-primary refused: the epoch has changed to 0: check the status and try again",
  });
});

test("a command that times out has the outcome unknown", async () => {
  rig.isWitnessUnreachable = true;
  const forced = await run("force-primary", { remainingMs: 0 });
  expect(forced).toEqual({ outcome: "unknown", text: `not primary yet: ${rig.module.why}` });
  rig.isWitnessUnreachable = false;
  await rig.waitFor(() => rig.module.service.state === "ALONE");
  expect(await run("stop", { remainingMs: 0 })).toMatchObject({ outcome: "unknown" });
  await rig.waitFor(() => target.isFullyStopped);
});

test("commands that need a running module are refused while it is stopped", async () => {
  expect(await run("restart")).toMatchObject({ outcome: "refused" });
  expect(await run("announce-address")).toMatchObject({ outcome: "refused" });
  expect(await run("full-resync")).toMatchObject({ outcome: "refused" });
  expect(fullResyncs).toBe(0);
  const refused = await run("hold", { forMs: 60_000 });
  expect(refused).toMatchObject({ outcome: "refused", text: expect.stringContaining("STOP") });
  expect(await run("verify")).toMatchObject({ text: "no secondary is attached" });
  expect(await run("verify-cancel")).toEqual({ outcome: "done", text: "no comparison is running" });
});

test("during an agent shutdown, start and stop only save the desired state", async () => {
  await startAlone();
  rig.module.control.stopTemporarily();
  isEnding = true;
  expect(await run("start")).toMatchObject({ outcome: "done" });
  await rig.waitFor(() => target.isFullyStopped);
  expect(isStartSaved()).toBe(true);
  expect(await run("force-primary")).toMatchObject({ outcome: "refused" });
  expect(await run("stop")).toMatchObject({ outcome: "done" });
  expect(isStartSaved()).toBe(false);
  expect(await run("start")).toMatchObject({ outcome: "done" });
  expect(isStartSaved()).toBe(true);
  expect(target.isFullyStopped).toBe(true);
  rig.store.write = () => {
    throw new Error("ENOSPC: quorum.json");
  };
  const notSaved = { outcome: "failed", text: expect.stringContaining("ENOSPC") };
  expect(await run("stop")).toMatchObject(notSaved);
});

test("a start during the shutdown of an uninitialized module fails and saves nothing", async () => {
  const other = new ModuleRig();
  target = { ...target, module: other.module, isEnding: true };
  const before = other.store.read();
  expect(await run("start")).toMatchObject({ outcome: "failed" });
  expect(other.store.read()).toEqual(before);
  await other.close();
});

test("a start fails if a stop follows before it is done", async () => {
  const started = run("start", { dataFrom: "node1" });
  const stopped = run("stop");
  expect(await started).toMatchObject({ outcome: "failed" });
  expect(await stopped).toMatchObject({ outcome: "done" });
});

const REFUSED: [NodeCommand["kind"], Partial<NodeCommand>][] = [
  ["switchover", {}],
  ["force-primary", { epoch: 7 }],
  ["full-resync", {}],
  ["hold", { forMs: 1_000 }],
];

test.each(REFUSED)(
  "a refused %s neither cancels a stopstart nor resets maxloop",
  async (kind, extra) => {
    await run("start", { dataFrom: "node1" });
    const { checks } = rig.module.service;
    checks.count("stopstart", "test");
    rig.module.control.stopStart();
    expect(await run(kind, extra)).toMatchObject({ outcome: "refused" });
    expect(rig.module.control.isStartWanted).toBe(true);
    expect(checks.count("restart", "test").counter?.count).toBe(2);
    await rig.waitFor(() => rig.engines.length === 2 && rig.module.service.state === "ALONE");
  },
);

test.each(REFUSED)("a refused %s does not make a temporary stop permanent", async (kind, extra) => {
  await run("start", { dataFrom: "node1" });
  rig.module.control.stopTemporarily();
  expect(await run(kind, extra)).toMatchObject({ outcome: "refused" });
  expect([rig.module.control.isTemporarilyStopped, isStartSaved()]).toEqual([true, true]);
});

test("the next agent completes a stopstart, unless an operator has stopped the module", async () => {
  await run("start", { dataFrom: "node1" });
  rig.module.control.stopStart();
  expect(isStartSaved()).toBe(true);
  await run("stop", { remainingMs: 0 });
  expect(isStartSaved()).toBe(false);
});

test.each<[NodeCommand["kind"], Partial<NodeCommand>, string]>([
  ["start", {}, "done"],
  ["start", { dataFrom: "node1" }, "done"],
  ["start", { dataFrom: "node2" }, "refused"],
  ["switchover", { node: "node1" }, "done"],
  ["force-primary", { node: "node1" }, "done"],
])("%s %j that arrives after node1's promotion is %s", async (kind, extra, outcome) => {
  await run("start", { dataFrom: "node1" });
  expect(await run(kind, { ...extra, epoch: 0 })).toMatchObject({ outcome });
  expect(rig.module.durable.epoch).toBe(1);
});

test("a force from an earlier epoch does not succeed on a last primary that does not serve", async () => {
  await startAlone();
  await run("stop");
  expect(await run("force-primary", { node: "node1", epoch: 0 })).toMatchObject({
    outcome: "unknown",
    text: expect.stringContaining("not primary yet"),
  });
});

test("a full resync that outlasts its command still starts the node again", async () => {
  await rig.close();
  rig = new ModuleRig();
  target = { ...target, module: rig.module };
  await rig.startAsSecondary();
  await rig.waitFor(() => rig.module.service.state === "SECOND");
  expect(await run("full-resync", { remainingMs: 0 })).toMatchObject({ outcome: "unknown" });
  await rig.waitFor(() => rig.calls.includes("e2 follow 3"));
});

test("a stopped node stays stopped when its forced promotion fails", async () => {
  await run("start", { dataFrom: "node1" });
  await run("stop");
  const grant = rig.record?.grant;
  assert(rig.record !== null && grant != null, "the witness has granted a lease");
  rig.record = { ...rig.record, grant: { ...grant, holder: "node2" } };
  expect(await run("force-primary")).toMatchObject({ outcome: "failed" });
  expect(rig.module.control.isStartWanted).toBe(false);
});
