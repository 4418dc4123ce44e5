/** Fault scenario C23: two machines with one identity, as after a virtual machine was cloned. */
import { expect } from "vitest";
import { LocalAgent } from "../../../command/local/local-agent.ts";
import { machineIdOf, other, startAgent } from "../../lab/cluster.ts";
import { must } from "../../lab/command.ts";
import type { Scenario } from "./scenario.ts";
import { LONG_WAIT_MS, SHORT_WAIT_MS, type World } from "./world.ts";

const STATE = "/srv/mirrorfarm";
/** The lab machine that acts as the clone, because it runs no agent otherwise. */
const CLONE = "client";

/** The warnings of a machine's agent, read locally because the control plane rejects it. */
async function warningsOf(world: World, name: string): Promise<string> {
  const agent = new LocalAgent(world.machine(name).path(STATE), AbortSignal.timeout(5_000));
  const status = await agent.status().catch(() => null);
  return status?.report.warnings?.join("; ") ?? "";
}

const clonedPrimary: Scenario = {
  id: "C23",
  title: "a clone of the primary's machine is rejected with a warning, and the pair is unaffected",
  async run(world, primary) {
    const clone = world.machine(CLONE);
    await must("cp", ["-a", world.machine(primary).path(STATE), clone.path(STATE)]);
    try {
      await world.expectNoFailover(primary, async () => {
        startAgent(world.lab, CLONE, { machineId: "copied" });
        const isRefused = async () =>
          (await warningsOf(world, CLONE)).includes(
            `node ${primary} is already running as instance`,
          );
        const refusedMs = await world.timeUntil("the copy to be refused", isRefused);
        world.recordMetric("C23", "refused after", refusedMs);
      });
      const { nodes, events } = await world.cluster.snapshot();
      const shown = nodes.find(({ id }) => id === primary)?.warnings.join();
      expect(shown).toContain(`a second machine that claims to be ${primary}`);
      expect(events.some(({ kind }) => kind === "secondMachine")).toBe(true);
    } finally {
      for (const program of ["guard-main.ts", "node-agent/main.ts"]) {
        await clone.exec(["pkill", "-KILL", "-f", program]);
      }
      await clone.exec(["rm", "-rf", STATE]);
    }
  },
};

/** Each replacement takes 15 s, until the previous machine counts as gone, and a full resync. */
const replaced: Scenario = {
  id: "C23",
  title: "a new machine with a dead node's disk replaces it without an operator",
  async run(world, primary) {
    const lost = other(primary);
    // Replace it twice, because the next scenarios boot it with its original machine ID.
    for (const machineId of [`new-${lost}`, machineIdOf(lost)]) {
      const mark = await world.mark();
      await world.machine(lost).kill();
      await world.machine(lost).boot();
      startAgent(world.lab, lost, { hasFaults: true, machineId, program: world.program });
      const isWaiting = async () => (await warningsOf(world, lost)) !== "";
      await world.timeUntil("the machine to wait", isWaiting, SHORT_WAIT_MS);
      await world.timeUntil(
        "the machine to be accepted",
        async () => !(await isWaiting()),
        LONG_WAIT_MS,
      );
      expect(await world.waitUntilInSync()).toBe(primary);
      expect((await world.resyncsSince(mark)).join()).toMatch(/^\(full resync/);
    }
  },
};

export const cloneScenarios: readonly Scenario[] = [clonedPrimary, replaced];
