/**
 * Runs each address driver's emulated cloud in the control plane's network namespace, reachable
 * on loopback. Reports routing changes to the main thread and injects faults on request.
 */
import { parentPort, workerData } from "node:worker_threads";
import type { AddressSettings } from "#model/contract/cluster/configuration.ts";
import { SteppedTime } from "../../../demo/cloud-emulator/core/time.ts";
import { enterNetwork } from "../../lab/enter-network.ts";
import { type DriverWorld, MODULE, type Rig } from "../contract/address-drivers/rig.ts";
import type { DriverInfo, FromClouds, ToClouds } from "./clouds.ts";
import { type Platform, RIGS_OF } from "./rigs.ts";

/** Interval at which routing changes are detected. */
const POLL_MS = 20;

interface Data {
  readonly namespacePath: string;
  readonly platform: Platform;
  readonly timeFactor: number;
}
const { namespacePath, platform, timeFactor }: Data = workerData;
enterNetwork(namespacePath);

/** Used to find the variables that the driver fixtures (rigs) set on import, which the control plane needs too. */
const before = { ...process.env };
const rigs = await RIGS_OF[platform]();
const environment = Object.fromEntries(
  Object.entries(process.env).flatMap(([name, value = ""]) =>
    before[name] === value ? [] : [[name, value]],
  ),
);

const time = new SteppedTime(timeFactor);
const opened = new Map<
  string,
  { readonly rig: Rig; readonly world: DriverWorld; lastReached: string }
>();

const post = (message: FromClouds): void => parentPort?.postMessage(message);

function callsOf({ rig, world }: { readonly rig: Rig; readonly world: DriverWorld }) {
  const count = (operations: readonly string[]) =>
    world.cloud.calls.filter(({ operation }) => operations.includes(operation)).length;
  return { reads: count(rig.reads), moves: count(rig.moves) };
}

function driverInfoOf(name: string, { rig, world }: { rig: Rig; world: DriverWorld }): DriverInfo {
  const { addressDriver: driver = "none", addressSettings } = world.settings;
  const settings =
    addressSettings === undefined ? {} : { settings: withModuleName(name, addressSettings) };
  const { isProbeDriven, reads, moves, propagationMs = 0 } = rig;
  return { module: name, driver, ...settings, isProbeDriven, reads, moves, propagationMs };
}

function withModuleName(name: string, settings: AddressSettings): AddressSettings {
  const modules = Object.entries(settings["modules"] ?? {});
  const own = modules.map(([id, module]) => [id === MODULE ? name : id, module]);
  return { ...settings, modules: Object.fromEntries(own) };
}

for (const rig of rigs) {
  const name = rig.name.replaceAll(/[^A-Za-z0-9]+/g, "-");
  const world = await rig.open(time);
  world.setModuleName?.(name);
  opened.set(name, { rig, world, lastReached: "" });
}
const clouds = [...opened].map(([name, entry]) => driverInfoOf(name, entry));
const scripts = new Map([...opened.values()].flatMap(({ world }) => [...(world.scripts ?? [])]));
post({ kind: "ready", environment, scripts, clouds });

const poller = setInterval(() => {
  for (const [module, entry] of opened) {
    const to = entry.world.reached().filter((node) => node !== "dropped");
    if (entry.lastReached === to.join()) continue;
    entry.lastReached = to.join();
    post({ kind: "reached", module, to });
  }
}, POLL_MS);

async function stop(): Promise<void> {
  clearInterval(poller);
  time.stop();
  const violations = [...opened.values()].flatMap(({ world }) => world.cloud.violations);
  for (const { world } of opened.values()) await world.stop();
  post({ kind: "stopped", violations });
}

parentPort?.on("message", (message: ToClouds) => {
  if (message.kind === "stop") return void stop();
  const entry = opened.get(message.module);
  if (entry === undefined) throw new Error(`no cloud for ${message.module}`);
  const { world } = entry;
  if (message.kind === "setHealthy") world.onPrimary(message.node, 0);
  if (message.kind === "fault") world.cloud.faults.plan(message.fault);
  if (message.kind === "heal") world.cloud.faults.heal();
  if (message.kind === "count") {
    post({ kind: "counted", module: message.module, calls: callsOf(entry) });
  }
  if (message.kind === "landNow") {
    const hasLanded = world.cloud.landNow();
    post({ kind: "landed", module: message.module, hasLanded });
  }
});
