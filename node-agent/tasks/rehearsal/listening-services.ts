import { needByName } from "../../modules/processes/node-units.ts";
import { listNodeProcesses } from "../system/process-list.ts";
import { query } from "../system/tools.ts";

const idsIn = (output: string): number[] =>
  [...output.matchAll(/,pid=(\d+),/gu)].map(([, id]) => Number(id));

/**
 * The node's own services that an application may use, or that may hold its port. Root's Unix
 * sockets are left out, because they mostly belong to the agents of clouds and disks.
 */
export async function listeningServices(): Promise<string[]> {
  const [tcp, unix, processes] = await Promise.all([
    query("ss", ["-Hlntp"]).then(idsIn),
    query("ss", ["-Hlnxp"]).then(idsIn),
    listNodeProcesses(),
  ]);
  const units = processes
    .filter(({ id, uid }) => tcp.includes(id) || (uid !== 0 && unix.includes(id)))
    .map(({ unit }) => unit)
    .filter((unit) => unit.endsWith(".service") && needByName(unit) === null);
  return [...new Set(units)];
}
