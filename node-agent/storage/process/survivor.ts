import { connect } from "node:net";
import { join } from "node:path";
import { commonProtocol, incompatibilityText } from "#model/contract/agent/protocol.ts";
import { areEqual } from "#model/shared/equal.ts";
import { LeaseCell } from "../../platform/lease-cell.ts";
import { openSharedMemoryOf } from "../../platform/linux/shared-memory.ts";
import { findSocket } from "../../platform/local-socket.ts";
import { type ModuleMemory, newModuleMemory } from "../../platform/module-memory.ts";
import { listeningPort } from "../../platform/proc/network.ts";
import { commandLineOf, hasProcess, processIds } from "../../platform/proc/process-table.ts";
import { runningTimeout } from "../../platform/running-timeout.ts";
import type { OpenOptions, ReplicationEngine } from "../engine-port.ts";
import { Lines } from "./lines.ts";
import { kill } from "./process-end.ts";
import type { FromHost, Hello } from "./protocol.ts";
import { PROCESS_MARKER, RemoteEngine, SOCKET_NAME } from "./remote-engine.ts";
import type { Survivor } from "./survivor-port.ts";

const MEMORY_DESCRIPTOR = 3;

/** Starts the modules' data processes, and adopts those that an earlier agent has left running. */
export class DataProcesses {
  /** By process id. */
  readonly #engines = new Map<number, RemoteEngine>();
  readonly #log: (text: string) => void;
  #listenHost: string | null = null;

  constructor(log: (text: string) => void) {
    this.#log = log;
  }

  /** A fence must spare these, although they use the directories like an application. */
  get processIds(): readonly number[] {
    return [...this.#engines.keys()];
  }

  readonly newMemory = newModuleMemory;

  newEngine(): ReplicationEngine {
    const engine: RemoteEngine = new RemoteEngine((id) => this.#add(id, engine));
    return engine;
  }

  /** This node's address has changed: every engine listens there, including those opened later. */
  moveListeners(host: string): void {
    this.#listenHost = host;
    for (const engine of this.#engines.values()) engine.moveListener(host);
  }

  #add(processId: number, engine: RemoteEngine): void {
    for (const id of this.#engines.keys()) if (!hasProcess(id)) this.#engines.delete(id);
    this.#engines.set(processId, engine);
    if (this.#listenHost !== null) engine.moveListener(this.#listenHost);
  }

  /** The replication port of the data process that an earlier agent left for a module. */
  portOf(stateDirectory: string): number | null {
    const socketPath = join(stateDirectory, SOCKET_NAME);
    const found = processIds().find((id) => isDataProcess(commandLineOf(id), socketPath));
    return found === undefined ? null : listeningPort(found);
  }

  /** Finds the running data process of the module with this state directory. */
  find(stateDirectory: string): Survivor | null {
    const socketPath = join(stateDirectory, SOCKET_NAME);
    const found = processIds().filter((id) => isDataProcess(commandLineOf(id), socketPath));
    const [processId] = found;
    if (processId === undefined) return null;
    const memory = memoryOf(processId);
    const end = async (reason: string) => {
      this.#log(`cannot reattach to data process ${found.join(", ")}, stopping it: ${reason}`);
      for (const id of found) await kill(id);
      return null;
    };
    return {
      memory: memory ?? newModuleMemory(),
      takeOver: async (open) => {
        if (found.length > 1) return await end("more than one is running");
        if (memory === null) return await end("its shared memory is inaccessible");
        // A slow data process gets as long as a fenced primary. Its peer can take over meanwhile.
        const greeting = await helloOf(socketPath, new LeaseCell(memory).giveUpAfterMs);
        if (greeting === null) return await end("not responding");
        const { lines, hello } = greeting;
        const mismatch = findMismatch(hello, open);
        if (mismatch !== null) {
          lines.socket.destroy();
          return await end(mismatch);
        }
        const link = { lines, processId };
        const engine = RemoteEngine.takeOver(link, memory);
        this.#add(processId, engine);
        return { engine, standing: hello.standing, ...hello.opened };
      },
    };
  }
}

function isDataProcess(commandLine: string, socketPath: string): boolean {
  return commandLine.endsWith(`${PROCESS_MARKER} ${socketPath}`);
}

function memoryOf(processId: number): ModuleMemory | null {
  try {
    return { descriptor: openSharedMemoryOf(processId, MEMORY_DESCRIPTOR) };
  } catch {
    return null;
  }
}

/** Why the process cannot be adopted, e.g. because the directories or the address have changed. */
export function findMismatch(
  { spoken, options: { bindsTrees: _bindsTrees, ...options }, opened, standing }: Hello,
  { leaseCell: _, ...open }: OpenOptions,
): string | null {
  if (commonProtocol(spoken) === null) return incompatibilityText("the previous agent", spoken);
  // Release 0.6.0 added this capability, without a new protocol version.
  if (!opened.capabilities?.includes("loneCopy")) return "it is of release 0.5.0 or earlier";
  // Only a secondary accepts connections, and a demoted primary gets a new data process.
  const { host } = standing.role === "primary" ? options.listen : open.listen;
  // A changed timer profile applies to the next data process; it does not justify a restart.
  const { replTimeoutMs, hangAfterMs } = options;
  const desired = { ...open, replTimeoutMs, hangAfterMs, listen: { ...open.listen, host } };
  const isSame = areEqual(options, JSON.parse(JSON.stringify(desired)));
  return isSame ? null : "the module configuration changed";
}

type Greeting = { readonly lines: Lines<FromHost>; readonly hello: Hello };

function helloOf(socketPath: string, limitMs: number): Promise<Greeting | null> {
  const { promise, resolve } = Promise.withResolvers<Greeting | null>();
  const timer = runningTimeout(() => resolve(null), limitMs);
  const lines = new Lines<FromHost>(connect(findSocket(socketPath)));
  lines.socket.once("close", () => resolve(null));
  lines.onMessage = (message) => {
    if (message.kind !== "hello") return;
    // Later messages stay queued until the engine sets its own handler.
    lines.onMessage = null;
    resolve({ lines, hello: message });
  };
  return promise.finally(() => timer.cancel());
}
