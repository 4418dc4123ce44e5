import { existsSync, writeFileSync } from "node:fs";
import { TIMER_PROFILES } from "#model/quorum/timers.ts";
import { startHeartbeats } from "../../cluster/peer/start-heartbeats.ts";
import { LeaseCell } from "../../platform/lease-cell.ts";
import { bootMs } from "../../platform/linux/clock.ts";
import { GUARD_DESCRIPTOR } from "../agent-process.ts";

/**
 * A test agent that reports to the guard through the heartbeat thread, like the real one:
 * `heartbeat-agent.ts MODE LEASE_MS TARGETS_JSON MARKER`. Its first run holds a lease, which it renews
 * in mode `renews`. Later runs find the marker file and report no module until SIGUSR2, then a stopped one.
 */
const [mode, leaseMs = "0", targetsJson = "null", marker = ""] = process.argv.slice(2);
const isFirst = !existsSync(marker);
writeFileSync(marker, "");

const thread = await startHeartbeats({
  guardDescriptor: GUARD_DESCRIPTOR,
  onGuardLost() {
    process.stdout.write("the guard is gone\n");
    process.exit(1);
  },
});
const settings = {
  nodeId: "node1",
  instanceId: "instance",
  bootId: "boot",
  heartbeatMs: 100,
  hangAfterMs: 10_000,
  networks: [],
};
const heartbeats = thread.addPeer(settings);
// The reports about a second peer must not hide the first one's module from the guard.
thread.addPeer(settings);
const cell = new LeaseCell();
cell.serve(7);
cell.setTimeouts(TIMER_PROFILES.default);
const renew = (): void => {
  const untilBootMs = bootMs() + Number(leaseMs);
  cell.setWitnessLease({ epoch: 7, untilBootMs });
};
if (isFirst) {
  heartbeats.setModule({ moduleId: "shop", cell });
  renew();
  heartbeats.guard("shop", JSON.parse(targetsJson));
}
process.on("SIGUSR2", () => {
  heartbeats.setModule({ moduleId: "shop", cell });
  heartbeats.guard("shop", null);
});
process.stdout.write(`agent ${process.pid}\n`);
setInterval(() => {
  if (mode === "renews") renew();
  if (cell.takeGuardHold()) process.stdout.write("the agent knows of the hold\n");
}, 20);
process.on("SIGTERM", async () => {
  heartbeats.guard("shop", null);
  await heartbeats.close();
  process.exit(0);
});
