import { createServer, type Server, type Socket } from "node:net";
import { SUPPORTED_PROTOCOLS } from "#model/contract/agent/protocol.ts";
import { assertNever } from "#model/shared/assert.ts";
import { LeaseCell } from "../../platform/lease-cell.ts";
import { ERRNO } from "../../platform/linux/errno.ts";
import { listenOnSocket } from "../../platform/local-socket.ts";
import { type RunningTimeout, runningTimeout } from "../../platform/running-timeout.ts";
import type { LocalEngine } from "../engine/local-engine.ts";
import type { EngineEvent, Opened } from "../engine-port.ts";
import { Lines } from "./lines.ts";
import { type HostedOptions, sessionKey, type ToHost } from "./protocol.ts";

/**
 * How long to wait for a new agent, in multiples of `giveUpAfter`. Waiting is safe, because replies
 * need a lease, but an error is better for the application than hanging forever.
 */
const AGENT_WAIT_FACTOR = 4;

export type HostPorts = {
  readonly engine: LocalEngine;
  readonly memoryDescriptor: number;
  readonly socketPath: string;
  /** Exits the process, which aborts the mounts. */
  end(reason: string): void;
};

/** Runs one engine for one agent at a time. A new agent's connection replaces the old one. */
export class DataHost {
  readonly #ports: HostPorts;
  readonly #cell: LeaseCell;
  #agent: Lines<ToHost> | null = null;
  #server: Server | null = null;
  #openEngine: { readonly options: HostedOptions; readonly opened: Opened } | null = null;
  #agentTimeout: RunningTimeout | null = null;
  #listenHost: string | undefined;
  #isClosing = false;
  #isStopping = false;

  constructor(ports: HostPorts) {
    this.#ports = ports;
    this.#cell = new LeaseCell({ descriptor: ports.memoryDescriptor });
    ports.engine.onEvent((event) => this.#onEvent(event));
  }

  serveFirst(socket: Socket): void {
    this.#serve(new Lines<ToHost>(socket));
  }

  /** The service is stopping: exit when the current agent is gone, instead of waiting for another. */
  endWithAgent(): void {
    this.#isStopping = true;
    if (this.#agent === null) this.#ports.end("stop requested while no agent is connected");
  }

  #listen(): void {
    const { socketPath } = this.#ports;
    const server = createServer((socket) => void this.#greet(new Lines<ToHost>(socket)));
    listenOnSocket(server, socketPath, (cause) =>
      this.#ports.end(`${socketPath}: ${cause.message}`),
    );
    this.#server = server;
  }

  /** Sends a new agent the current state, before any later event. */
  async #greet(agent: Lines<ToHost>): Promise<void> {
    const standing = await this.#ports.engine.standing();
    if (this.#openEngine === null || standing === null || this.#isClosing) {
      agent.socket.destroy();
      return;
    }
    const { options, opened } = this.#openEngine;
    agent.write({ kind: "hello", spoken: SUPPORTED_PROTOCOLS, options, opened, standing });
    this.#serve(agent);
  }

  #serve(agent: Lines<ToHost>): void {
    this.#agent?.socket.destroy();
    this.#agent = agent;
    this.#ports.engine.dropSnapshot();
    this.#agentTimeout?.cancel();
    agent.onMessage = (message) => void this.#handleMessage(agent, message);
    agent.socket.on("close", () => this.#onDisconnect(agent));
  }

  #onDisconnect(agent: Lines<ToHost>): void {
    if (agent !== this.#agent || this.#isClosing) return;
    this.#agent = null;
    this.#ports.engine.dropSnapshot();
    // The engine is not open yet, so there is nothing to adopt.
    if (this.#openEngine === null) this.#ports.end("the agent exited during startup");
    if (this.#isStopping) this.#ports.end("the agent exited and will not be restarted");
    this.#agentTimeout = runningTimeout(
      () => this.#ports.end("timed out waiting for the agent to reconnect"),
      AGENT_WAIT_FACTOR * this.#cell.giveUpAfterMs,
    );
  }

  #onEvent(event: EngineEvent): void {
    this.#agent?.write({ kind: event.kind === "copyNotice" ? "notice" : "event", event });
    // After these failures the mounts are unusable, so no agent may adopt this process.
    if (event.kind === "threadFailed") this.#endSoon("the data thread failed");
    const isUnmounted = event.kind === "localFault" && event.errno === ERRNO.ENODEV;
    if (isUnmounted) this.#endSoon("the replicated directories were unmounted");
  }

  #endSoon(reason: string): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    // The delay lets the agent receive the event first.
    setTimeout(() => this.#ports.end(reason), 100);
  }

  async #handleMessage(agent: Lines<ToHost>, message: ToHost): Promise<void> {
    if (agent !== this.#agent) return;
    const { engine } = this.#ports;
    switch (message.call) {
      case "addSession":
        return engine.addSession(sessionKey(message.session));
      case "dropSession":
        return engine.dropSession(Buffer.from(message.sessionId, "base64"));
      case "setPeer":
        this.#listenHost = message.listenHost;
        this.#moveListener();
        return engine.setPeer(message.addresses);
      case "admitResync":
        return engine.admitResync(message.attachmentId, message.isForeign);
      case "setLoneCopy":
        return engine.setLoneCopy(message.copy);
      case "cancelResync":
        return engine.cancelResync();
      case "cancelComparison":
        return engine.cancelComparison();
      default: {
        const text = JSON.stringify((await this.#execute(message)) ?? null);
        agent.write({ kind: "reply", id: message.id, text });
        if (message.call === "close") agent.socket.end(() => this.#ports.end("closed"));
      }
    }
  }

  async #execute(message: Extract<ToHost, { readonly id: number }>): Promise<unknown> {
    const { engine } = this.#ports;
    switch (message.call) {
      case "open":
        return await this.#open(message.options);
      case "serve":
        return await engine.serve(message);
      case "acknowledgeAlone":
        return await engine.acknowledgeAlone(message.epoch);
      case "requirePeer":
        return await engine.requirePeer(message.epoch);
      case "follow":
        return await engine.follow(message);
      case "refuseBelow":
        return await engine.refuseBelow(message.epoch);
      case "startResync":
        return await engine.startResync(message);
      case "startComparison":
        return await engine.startComparison(message);
      case "drain":
        return await engine.drain();
      case "flush":
        return await engine.flush();
      case "cachedFiles":
        return await engine.cachedFiles();
      case "openView":
        return await engine.openSnapshot({ isWatch: message.isWatch === true });
      case "closeView":
        return await engine.closeSnapshot(message.viewId);
      case "archive":
        return await engine.archive(message.options);
      case "metrics":
        return await engine.metrics();
      case "close":
        this.#isClosing = true;
        this.#server?.close();
        return await engine.close(message);
      default:
        return assertNever(message);
    }
  }

  #moveListener(): void {
    const host = this.#listenHost;
    if (this.#openEngine === null || this.#isClosing || host === undefined) return;
    const { options, opened } = this.#openEngine;
    if (host === options.listen.host || !this.#ports.engine.moveListener(host)) return;
    this.#openEngine = { options: { ...options, listen: { ...options.listen, host } }, opened };
  }

  async #open(options: HostedOptions): Promise<unknown> {
    const leaseCell = { descriptor: this.#ports.memoryDescriptor };
    const opening = this.#ports.engine.open({ ...options, leaseCell });
    // Most starts lead to a resync, whose thread then loads in parallel with the data thread.
    this.#ports.engine.expectResync();
    const opened = await opening;
    if (opened.ok) {
      this.#openEngine = { options, opened: opened.value };
      this.#moveListener();
      this.#listen();
    }
    return opened;
  }
}
