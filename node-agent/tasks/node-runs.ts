/** Background work that the control plane starts with an order, and then polls. */
import type { Question } from "#model/contract/agent/node-queries.ts";
import { type NodeRun, RUN_DETAILS_MAX } from "#model/contract/protect/standby.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { redact } from "../platform/redaction.ts";
import { sentence } from "../platform/reports/sentence.ts";
import type { Handlers, NodeTask } from "./node-task.ts";

export type RunResult = Omit<NodeRun, "runId">;
export type OnProgress = (text: string) => void;

const RUNS_MAX = 32;

export class NodeRuns implements NodeTask {
  readonly questions: Handlers<Question> = {
    run: ({ runId }): NodeRun =>
      this.#runs.get(runId) ?? { runId, state: "skipped", text: "The agent has restarted." },
  };
  readonly #runs = new Map<string, NodeRun>();

  /** Returns the run's state. Repeating an id does not repeat the work. */
  run(runId: string, work: (onProgress: OnProgress) => Promise<RunResult>): NodeRun {
    const known = this.#runs.get(runId);
    if (known !== undefined) return known;
    const ended = [...this.#runs.values()].find(({ state }) => state !== "running");
    if (this.#runs.size >= RUNS_MAX && !this.#runs.delete(ended?.runId ?? ""))
      return { runId, state: "skipped", text: "Too many tasks are waiting on this node." };
    const started = this.#update(runId, { state: "running", text: "Starting." });
    work((text) => this.#update(runId, { state: "running", text }))
      .catch((error): RunResult => ({ state: "failed", text: describeError(error) }))
      .then((result) => this.#update(runId, result))
      .catch(() => undefined);
    return started;
  }

  #update(runId: string, { state, text, details }: RunResult): NodeRun {
    const clean = (line: string): string => sentence(redact(line));
    const run = {
      runId,
      state,
      text: clean(text),
      details: details?.slice(0, RUN_DETAILS_MAX).map(clean),
    };
    this.#runs.set(runId, run);
    return run;
  }
}
