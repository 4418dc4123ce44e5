import type { CapacityWarning } from "../../state/control-plane.ts";
import type { Logger } from "../../state/ports.ts";
import { type Capacity, capacityWarning, longPollsMax, type Pace, paceOf } from "./capacity.ts";
import { Connections } from "./connections.ts";

/** The server's current load, and the pace and the warning that follow from it. */
export class ServerLoad {
  readonly agents: Connections;
  readonly operators: Connections;
  pace: Pace = paceOf(0);
  longPollsMax: number;
  warning: CapacityWarning | null = null;
  readonly #capacity: Capacity;
  readonly #logger: Logger;

  constructor(capacity: Capacity, logger: Logger) {
    this.#capacity = capacity;
    this.#logger = logger;
    this.longPollsMax = longPollsMax(capacity, 0);
    this.agents = new Connections(capacity.agentConnections);
    this.operators = new Connections(capacity.operatorConnections);
  }

  /** Call periodically, with the number of configured nodes. */
  update(nodes: number): void {
    this.pace = paceOf(nodes);
    this.longPollsMax = longPollsMax(this.#capacity, nodes);
    const warning = capacityWarning(this.#capacity, nodes, this.agents.size);
    if (warning !== null && this.warning === null)
      this.#logger.log("E", `${warning.text} (${warning.remedy})`);
    if (warning === null && this.warning !== null)
      this.#logger.log("I", "the control plane has enough free agent connections again");
    this.warning = warning;
    const closed = this.agents.takeEvictionCount() + this.operators.takeEvictionCount();
    if (closed > 0) this.#logger.log("E", `connection limit reached: closed ${closed} connections`);
  }
}
