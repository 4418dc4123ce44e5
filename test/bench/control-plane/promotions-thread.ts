/** Sends the promotions from their own thread, so that they do not wait for the idle fleet's clients. */
import { parentPort, workerData } from "node:worker_threads";
import { type FleetAccess, SimulatedFleet } from "./simulated-fleet.ts";

parentPort?.once("message", async (count: number) => {
  using fleet = new SimulatedFleet(workerData as FleetAccess);
  const startedMs = performance.now();
  const promotions = Array.from({ length: count }, (_, n) =>
    fleet.promotionMs(`cluster-${n}`, startedMs),
  );
  parentPort?.postMessage(await Promise.all(promotions));
});
