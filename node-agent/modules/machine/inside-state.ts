/** Asks a machine's systemd for its state, and again only after that systemd has announced a change. */
import { spawn } from "node:child_process";
import { Socket } from "node:net";
import { processLink } from "../../platform/proc/links.ts";
import { systemctlIn, systemStateIn } from "../../platform/systemd/tools.ts";
import { PRIVATE_SOCKET, UnitCache, UnitChanges } from "../../platform/systemd/unit-changes.ts";
import { insideCommand } from "./enter-machine.ts";
import type { RunningMachine } from "./running-machine.ts";

const CONNECT_MS_MAX = 10_000;
const LIST_FAILED = ["list-units", "--state=failed", "--plain", "--no-legend"];
const HAND_OVER =
  "const s = net.connect(process.argv[1], () => process.send(0, s, () => process.exit()))";

export type SystemState = { readonly state: string; readonly failedUnits: readonly string[] };

/** systemd refuses a client outside its PID namespace, so a child connects and hands the socket over. */
function connectInside({ initId }: RunningMachine): Promise<Socket> {
  const socket = processLink(initId, "root") + PRIVATE_SOCKET;
  const args = [`--target=${initId}`, "--pid", process.execPath, "-e", HAND_OVER, socket];
  const child = spawn("nsenter", args, {
    stdio: ["ignore", "ignore", "ignore", "ipc"],
    timeout: CONNECT_MS_MAX,
    killSignal: "SIGKILL",
  });
  return new Promise((resolve, reject) => {
    child.on("message", (_, handle) => handle instanceof Socket && resolve(handle));
    child
      .on("error", reject)
      .on("close", () => reject(new Error("systemd has refused the connection")));
  });
}

export class InsideState {
  #boot: { initId: number; changes: UnitChanges; cache: UnitCache<Promise<SystemState>> } | null =
    null;

  close(): void {
    this.#boot?.changes.close();
    this.#boot = null;
  }

  async read(machine: RunningMachine, timeout: number): Promise<SystemState> {
    const enter = (): string[] => insideCommand(machine, []);
    if (this.#boot?.initId !== machine.initId) {
      this.close();
      const changes = new UnitChanges(
        () => connectInside(machine),
        (args) => systemctlIn(enter(), args),
      );
      this.#boot = { initId: machine.initId, changes, cache: new UnitCache(changes) };
    }
    const { cache } = this.#boot;
    const found = await cache.read("", async () => {
      const state = (await systemStateIn(enter(), { timeout })) || "no answer";
      const mayHaveFailed = state === "degraded" || state === "starting";
      const listing = mayHaveFailed ? await systemctlIn(enter(), LIST_FAILED, { timeout }) : "";
      return { state, failedUnits: listing.match(/^\S+/gmu) ?? [] };
    });
    if (!["running", "degraded"].includes(found.state)) cache.clear();
    return found;
  }
}
