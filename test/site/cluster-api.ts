/** The control plane's HTTP API for one module. Polling it costs far less than running the CLI. */
import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { ClusterSnapshot, ModuleView } from "#model/contract/status/snapshot.ts";
import type { CallResult, OperatorClient } from "../../demo/operator-client.ts";
import { waitFor } from "../lab/command.ts";

/** Returns the value of a successful API call, and throws otherwise. */
export function unwrap<T>(what: string, result: CallResult<T>): T {
  if (!result.ok) throw new Error(`${what}: ${result.status} ${result.text}`);
  return result.value;
}

export class ClusterApi {
  readonly api: OperatorClient;
  readonly module: string;

  constructor(api: OperatorClient, module: string) {
    this.api = api;
    this.module = module;
  }

  async snapshot(): Promise<ClusterSnapshot> {
    return unwrap("snapshot", await this.api.snapshot());
  }

  async view(): Promise<ModuleView> {
    const found = (await this.snapshot()).modules.find((view) => view.id === this.module);
    if (found === undefined) throw new Error(`no module ${this.module}`);
    return found;
  }

  async report(node: string): Promise<ModuleReport | null> {
    return reportIn(await this.view(), node);
  }

  /** The texts of the module's events, oldest first. */
  async events(): Promise<string[]> {
    const { events } = unwrap("events", await this.api.events(this.module));
    return events.map(({ text }) => text);
  }

  async upload(archive: Uint8Array): Promise<void> {
    unwrap("upload", await this.api.upload(this.module, archive));
  }

  /** Sends a command and waits for its operation to end; throws if it fails. */
  async command(request: Parameters<OperatorClient["command"]>[1]): Promise<string> {
    const { id } = unwrap(request.kind, await this.api.command(this.module, request));
    const ended = await waitFor(
      `${request.kind} to end`,
      async () => {
        const operation = await this.api.operation(id);
        return operation.ok && operation.value.state !== "running" ? operation.value : null;
      },
      120_000,
    );
    if (ended.state !== "done") {
      const steps = ended.steps.map((step) => `${step.nodeId}: ${step.text}`).join("; ");
      throw new Error(`${request.kind} ${ended.state}: ${ended.text} (${steps})`);
    }
    return ended.text;
  }

  /** Waits until each node reports its state. PRIM, ALONE and SECOND must also be Ready. */
  async waitForStates(
    expected: Readonly<Record<string, string>>,
    limitMs = 90_000,
    everyMs = 200,
  ): Promise<void> {
    let observed = "";
    await waitFor(
      () => `${JSON.stringify(expected)}; last seen: ${observed}`,
      async () => {
        const view = await this.view();
        const reports = Object.entries(expected).map(([node, state]) => {
          return { node, state, report: reportIn(view, node) };
        });
        observed = reports
          .map(({ node, report }) =>
            report === null
              ? `${node} silent`
              : `${node} ${report.state} ${report.readiness}: ${report.why}`,
          )
          .join("; ");
        return reports.every(({ state, report }) => hasState(report, state));
      },
      limitMs,
      everyMs,
    );
  }
}

function reportIn(view: ModuleView, node: string): ModuleReport | null {
  const entry = view.nodes.find((one) => one.nodeId === node);
  return entry === undefined || entry.silent ? null : entry.report;
}

function hasState(report: ModuleReport | null, state: string): boolean {
  if (report === null || report.state !== state) return false;
  const mustBeReady = state === "PRIM" || state === "ALONE" || state === "SECOND";
  return !mustBeReady || report.readiness === "Ready";
}
