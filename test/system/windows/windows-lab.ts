/** A Linux control plane, the emulated balancer, and two Wine machines with the unpacked package. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import type { ClusterSnapshot } from "#model/contract/status/snapshot.ts";
import { OperatorClient } from "../../../demo/operator-client.ts";
import { buildPackages } from "../../../packaging/packages.ts";
import { type Finished, must, run, waitFor } from "../../lab/command.ts";
import { NamespaceFetch } from "../../lab/namespace-fetch.ts";
import { LabNetwork } from "../../lab/network.ts";
import { WineMachine } from "./wine-machine.ts";

const ROOT = join(import.meta.dirname, "../../..");
const CONTROL = "10.77.0.10";
const API = "http://127.0.0.1:7400";
export const ADDRESSES = { node1: "10.77.0.11", node2: "10.77.0.12" } as const;
export const WEB_PORT = 8088;

export class WindowsLab {
  readonly folder: string = mkdtempSync(join(tmpdir(), "windows-lab-"));
  readonly node1: WineMachine;
  readonly node2: WineMachine;
  /** The unpacked package on each machine; its folder's name needs quoting. */
  installer = "";
  readonly #network: LabNetwork;
  readonly #fetch: NamespaceFetch;
  readonly #children: ChildProcess[] = [];

  static async create(): Promise<WindowsLab> {
    const network = await LabNetwork.create(`w${process.pid.toString(36)}`);
    for (const [name, address] of Object.entries({ control: CONTROL, ...ADDRESSES })) {
      await network.addHost({ name, address });
    }
    return new WindowsLab(network);
  }

  private constructor(network: LabNetwork) {
    this.#network = network;
    this.#fetch = new NamespaceFetch(network.namespacePath("control"));
    this.node1 = new WineMachine(join(this.folder, "node1"), network.namespacePath("node1"));
    this.node2 = new WineMachine(join(this.folder, "node2"), network.namespacePath("node2"));
  }

  async start(): Promise<void> {
    const nodes = Object.entries(ADDRESSES).map((pair) => pair.join("="));
    this.#startInControl("functions/local.ts", [
      `--state=${join(this.folder, "control")}`,
      "--port=7400",
      `--agent-listen=${CONTROL}:7443`,
      "--cluster=lab",
      `--nodes=${nodes.join(",")}`,
    ]);
    const targets = Object.values(ADDRESSES);
    this.#startInControl("test/system/windows/balancer-main.ts", [
      "web",
      String(WEB_PORT),
      ...targets,
    ]);
    const [[zip = ""]] = await Promise.all([
      buildPackages(this.folder, { formats: ["zip"], compress: false }),
      this.node1.boot(),
      this.node2.boot(),
    ]);
    for (const machine of [this.node1, this.node2]) {
      await must("python3", ["-m", "zipfile", "-e", zip, machine.path("My Downloads")]);
    }
    this.installer = `"C:\\My Downloads\\${basename(zip, ".zip")}\\install.cmd"`;
    await waitFor("the control plane", () => this.snapshot(), 60_000);
  }

  #inControl(program: string, args: readonly string[]): string[] {
    const network = `--net=${this.#network.namespacePath("control")}`;
    return [network, "setpriv", "--pdeathsig=KILL", process.execPath, join(ROOT, program), ...args];
  }

  #startInControl(program: string, args: readonly string[]): void {
    const command = this.#inControl(program, args);
    this.#children.push(spawn("nsenter", command, { stdio: "ignore" }));
  }

  get #secret(): string {
    return readFileSync(join(this.folder, "control", "secret"), "utf8").trim();
  }

  get api(): OperatorClient {
    return new OperatorClient(this.#fetch.transport(API), this.#secret, "lab");
  }

  async snapshot(): Promise<ClusterSnapshot> {
    const response = await this.api.snapshot();
    if (!response.ok) throw new Error(response.text);
    return response.value;
  }

  cli(line: string): Promise<Finished> {
    return run("nsenter", this.#inControl("command/main.ts", line.split(" ")), {
      environment: { MIRRORFARM_URL: API, MIRRORFARM_SECRET: this.#secret },
      limitMs: 180_000,
    });
  }

  /** A request to a node's web server, or with 127.0.0.1 to the balancer. */
  async get(address: string, path: string): Promise<string> {
    const transport = this.#fetch.transport(`http://${address}:${WEB_PORT}`, 3_000);
    return (await transport("GET", path, { connection: "close" }, null)).text;
  }

  async close(): Promise<void> {
    for (const child of this.#children) child.kill("SIGKILL");
    await Promise.all([this.node1.powerOff(), this.node2.powerOff(), this.#fetch.close()]);
    await this.#network.destroy();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
