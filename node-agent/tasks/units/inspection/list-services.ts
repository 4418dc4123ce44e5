/** The node's running services, as candidates for protection. */

import { type NodeService, SERVICES_MAX } from "#model/contract/protect/protect.ts";
import { UnitName } from "#model/contract/protect/protect-terms.ts";
import { isRunning, readUnits } from "../../../modules/processes/unit-facts.ts";
import { describeRefusal, whyUnitIsRefused } from "../../../modules/processes/unit-refusal.ts";
import { redact } from "../../../platform/redaction.ts";
import { systemctl } from "../../../platform/systemd/tools.ts";
import { listSockets } from "../../system/listeners.ts";
import { listNodeProcesses, processesOf } from "../../system/process-list.ts";
import { linesOf } from "../../system/tools.ts";

const LIST = ["list-units", "--type=service", "--state=active", "--plain", "--no-legend", "--full"];
const PORTS_MAX = 64;

export async function listServices(): Promise<NodeService[]> {
  const [listing, sockets, processes] = await Promise.all([
    systemctl.output(LIST),
    listSockets(),
    listNodeProcesses(),
  ]);
  const descriptions = new Map(
    linesOf(listing).map((line) => {
      const [unit = "", , , , ...words] = line.trim().split(/\s+/u);
      // The description of a transient unit is its command line.
      return [unit, redact(words.join(" ")).slice(0, 200)];
    }),
  );
  const names = [...descriptions.keys()].filter((unit) => UnitName.safeParse(unit).success);
  return (await readUnits(names.slice(0, SERVICES_MAX))).map((facts) => {
    const unit = facts.Id;
    const ids = processesOf([unit, ...facts.ConsistsOf], processes).map(({ id }) => id);
    const ports = new Map(
      sockets
        .filter(({ processIds }) => processIds.some((id) => ids.includes(id)))
        .map(({ protocol, port }) => [`${protocol} ${port}`, { protocol, port }]),
    );
    const refusal = whyUnitIsRefused(
      { unit, relation: "listed", reason: "listed", root: unit, facts },
      [],
    );
    return {
      unit,
      description: descriptions.get(unit) ?? "",
      isRunning: isRunning(facts),
      ports: [...ports.values()].sort((a, b) => a.port - b.port).slice(0, PORTS_MAX),
      refusal: refusal && describeRefusal(refusal).slice(0, 1000),
    };
  });
}
