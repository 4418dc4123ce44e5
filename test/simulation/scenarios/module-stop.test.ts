import { describe, expect, test } from "vitest";
import type { Finding } from "#model/directories/identity.ts";
import { Scenario, type ScenarioOptions } from "../sim/testing/scenario.ts";
import type { ScenarioNode } from "../sim/testing/scenario-node.ts";

const STOP = { kind: "stop", withPeer: true } as const;
const START = { kind: "start", dataFrom: null, withPeer: true } as const;

const findingsOf = (kind: Finding["kind"]): readonly Finding[] => [
  { kind, path: "/data", text: kind, hasFiles: true },
];

/** The first phase of `module stop` has ended. */
async function withStoppedSecondary(options: ScenarioOptions = {}): Promise<Scenario> {
  const w = await Scenario.inSync(options);
  w.b.command(STOP);
  await w.runUntil("confirmed", () => w.b.module.peerStop === "confirmed");
  return w;
}

async function stopPrimary(w: Scenario): Promise<Scenario> {
  w.a.command(STOP);
  await w.runUntil("stopped", () => w.nodes.every((node) => node.isStopped));
  return w;
}

const stopped = async (options?: ScenarioOptions): Promise<Scenario> =>
  stopPrimary(await withStoppedSecondary(options));

const untilServing = (w: Scenario, node: ScenarioNode, limitMs = 20_000): Promise<number> =>
  w.runUntil(`${node.id} serves`, () => node.isServing(), limitMs);

describe("a stop of the whole module", () => {
  test.each(["write", "fsync", "disk"] as const)(
    "with sync=%s, the secondary has every write, and serves once the last primary is lost",
    async (sync) => {
      const w = await withStoppedSecondary({ sync });
      const before = w.acknowledgedCount;
      await w.runUntil("written to", () => w.acknowledgedCount > before + 5);
      await stopPrimary(w);
      expect(w.record).toMatchObject({ epoch: 1, primary: "a", inSync: ["a", "b"] });
      for (const node of w.nodes) node.losePower();
      await w.b.boot();
      expect(w.b.durable).toMatchObject({ outdated: false, isUnclean: false });
      w.b.command(START);
      expect(await untilServing(w, w.b)).toBeGreaterThan(w.timers.bootWaitMs - 1000);
      await w.a.boot();
      w.a.command(START);
      await w.runUntilInSync();
      expect(w.leader()).toBe("b");
      expect(w.a.durable?.diverged).toBeUndefined();
    },
  );

  test("the secondary leaves the in-sync set if the primary never gets its stop", async () => {
    const w = await withStoppedSecondary();
    await w.runUntil("b stopped", () => w.b.isStopped, w.timers.giveUpAfterMs + 2000);
    expect(w.b.durable?.outdated).toBe(true);
    expect(w.a.isServing()).toBe(true);
  });

  test("the secondary waits for a primary whose application is slow to stop", async () => {
    const w = await withStoppedSecondary();
    await w.runFor(w.timers.giveUpAfterMs - 2000);
    w.a.replica.application.isHung = true;
    await stopPrimary(w);
    expect(w.b.durable?.outdated).toBe(false);
  });

  test("a start that cancels the stop keeps the secondary in sync", async () => {
    const w = await withStoppedSecondary();
    w.b.command(START);
    await w.runFor(w.timers.giveUpAfterMs + 2000);
    expect(w.isInSync()).toBe(true);
    expect(w.b.log).not.toContain("marked outdated");
  });

  test("a switchover does not release the role to a secondary that is stopping", async () => {
    const w = await Scenario.inSync();
    w.a.command({ kind: "switchover" });
    w.b.command(STOP);
    await w.runUntil("aborted", () => w.a.log.includes("switchover aborted: b is stopping"));
    await untilServing(w, w.a);
    expect(w.record?.epoch).toBe(1);
  });

  test.each<[string, (w: Scenario) => void]>([
    ["the flush fails", (w) => w.blockStream(true)],
    ["the copies may differ", (w) => w.a.module.post({ kind: "doubtChanged", isInDoubt: true })],
  ])("the secondary is outdated if %s", async (_, impair) => {
    const w = await withStoppedSecondary({ sync: "fsync" });
    w.a.command(STOP);
    impair(w);
    await stopPrimary(w);
    expect(w.b.durable?.outdated).toBe(true);
    expect(w.a.durable?.inSync).toEqual(["a"]);
  });

  const POINTS: Readonly<Record<string, (w: Scenario) => boolean>> = {
    "before the primary's stop": () => true,
    "during the stop script": (w) => w.a.module.service.view.runsScripts,
    "during the flush": (w) => w.a.isFenced,
    "after the flush": (w) => w.a.published?.role === "steppingDown",
    "after the primary's stop": (w) => w.a.isStopped,
  };

  describe.each(Object.entries(POINTS))("a power cut %s", (_, isReached) => {
    test.each(["a", "b"])("of %s leaves the other node able to serve", async (id) => {
      const w = await withStoppedSecondary();
      const [lost, other] = id === "a" ? [w.a, w.b] : [w.b, w.a];
      w.a.command(STOP);
      await w.runUntil("reached", () => isReached(w));
      lost.losePower();
      await w.runUntil("stopped", () => other.isStopped);
      await w.runFor(15_000);
      expect(w.leader()).toBeNull();
      other.command(START);
      await untilServing(w, other);
      await lost.boot();
      lost.command(START);
      await w.runUntilInSync();
    });
  });
});

describe("the start after it", () => {
  test("the last primary goes first, although its command and its check are slow", async () => {
    const w = await stopped();
    w.allowWaiting();
    const check = Promise.withResolvers<readonly Finding[]>();
    w.a.replica.disk.findings = check.promise;
    w.a.replica.disk.isEdited = true;
    w.b.command(START);
    await w.runFor(20_000);
    w.a.command(START);
    await w.runFor(40_000);
    check.resolve(findingsOf("same"));
    await w.runUntilInSync();
    expect(w.record).toMatchObject({ epoch: 1, primary: "a" });
  });

  test("the secondary serves if the last primary has lost its files", async () => {
    const w = await stopped();
    w.a.replica.disk.findings = findingsOf("replaced");
    for (const node of w.nodes) node.command(START);
    expect(await untilServing(w, w.b)).toBeLessThan(w.timers.bootWaitMs);
  });

  test("a version that adds a path advises the secondary's copy if the other is lost", async () => {
    const w = await stopped();
    w.allowWaiting();
    const added = { kind: "added", path: "/new", text: "added", hasFiles: false } as const;
    w.a.replica.disk.findings = [...findingsOf("replaced"), added];
    w.b.replica.disk.findings = [...findingsOf("same"), added];
    for (const node of w.nodes) node.command({ ...START, dataFrom: "a" });
    await w.runFor(20_000);
    expect(w.b.reason).toContain("`module start shop --data-from b`");
    for (const node of w.nodes) node.command({ ...START, dataFrom: "b" });
    await untilServing(w, w.b);
  });

  test("the secondary serves if the last primary never gets its start", async () => {
    const w = await stopped();
    w.allowWaiting();
    w.b.command(START);
    await untilServing(w, w.b, w.timers.giveUpAfterMs + 5000);
  });

  test.each(["a", "b"])("%s serves if only that node is started", async (id) => {
    const w = await stopped();
    w.node(id).command({ kind: "start", dataFrom: null });
    expect(await untilServing(w, w.node(id))).toBeLessThan(w.timers.bootWaitMs);
  });

  test("the pair starts without the control plane", async () => {
    const w = await stopped();
    w.cutWitness();
    for (const node of w.nodes) node.command(START);
    await untilServing(w, w.a);
  });
});

describe('a reboot of the stopped secondary with boot="on"', () => {
  async function rebooted(): Promise<Scenario> {
    const w = await stopped({ boot: "on" });
    w.allowWaiting();
    w.a.replica.disk.isEdited = true;
    w.b.losePower();
    await w.b.boot();
    await w.runFor(60_000);
    return w;
  }

  test("leaves the module stopped, and the last primary goes first at its start", async () => {
    const w = await rebooted();
    expect(w.leader()).toBeNull();
    expect(w.b.reason).toContain("`module start shop`");
    w.b.losePower();
    await w.b.boot();
    await w.runFor(60_000);
    w.a.command({ kind: "start", dataFrom: null });
    await w.runUntilInSync();
    expect(w.record).toMatchObject({ epoch: 1, primary: "a" });
    w.a.command({ kind: "stop" });
    await untilServing(w, w.b);
  });

  test.each<[string, (w: Scenario) => void]>([
    ["an operator starts it", (w) => w.b.command({ kind: "start", dataFrom: null })],
    ["the last primary is lost", (w) => w.a.losePower()],
  ])("lets the secondary serve once %s", async (_, act) => {
    const w = await rebooted();
    expect(w.leader()).toBeNull();
    act(w);
    await untilServing(w, w.b);
  });
});
