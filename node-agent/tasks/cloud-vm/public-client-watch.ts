/** Records which mirrors serve clients from the internet at this node's public address. */
import { ClientRecord, isRecent, nextRecord } from "#model/cloud-vms/client-record.ts";
import { clientRules } from "#model/cloud-vms/client-rules.ts";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import type { PersistentMap } from "../../platform/persistent-map.ts";
import { ClientTable, type RunNft } from "./client-table.ts";

const READ_MS = 15_000;
const NO_PORTS = "not observed: the module declares no TCP port besides SSH; set service_ports";

export type Situation = {
  /** Null if the node has none; undefined while that is unknown. */
  readonly address: string | null | undefined;
  /** The ports of each mirror that answers at the node's own address. */
  readonly serving: ReadonlyMap<string, readonly number[]>;
  readonly virtualAddresses: readonly string[];
  readonly nodeAddresses: readonly string[];
  readonly nowMs: number;
};

export class PublicClientWatch {
  readonly #records: PersistentMap;
  readonly #table: ClientTable;
  #watched: Situation["serving"] = new Map();
  #address: Situation["address"];
  #readAtMs = 0;
  #loadedAtMs = 0;

  constructor(records: PersistentMap, nft: RunNft) {
    this.#records = records;
    this.#table = new ClientTable(nft);
  }

  recordOf(moduleId: string): ClientRecord | undefined {
    return ClientRecord.safeParse(parseJson(this.#records.get(moduleId) ?? "null")).data;
  }

  reportOf(moduleId: string): Pick<ModuleReport, "publicClients" | "publicClientsUnknown"> {
    const record = this.recordOf(moduleId);
    if (record !== undefined)
      return { publicClients: { address: record.address, ports: record.ports } };
    const ports = this.#watched.get(moduleId);
    if (ports === undefined) return {};
    if (ports.length === 0) return { publicClientsUnknown: NO_PORTS };
    const { error } = this.#table;
    return error === null ? {} : { publicClientsUnknown: `not observed: ${error}` };
  }

  forget(moduleId: string): void {
    this.#records.keep((key) => key !== moduleId);
  }

  async close(): Promise<void> {
    if (!this.#table.has(null)) await this.#table.load(null);
  }

  /** `moduleIds` includes the mirrors that do not serve, whose records must still expire. */
  async poll(moduleIds: readonly string[], situation: Situation): Promise<void> {
    const { address, serving, nowMs } = situation;
    const rules = clientRules({ ...situation, ports: [...serving.values()].flat() });
    // The table may have noted the clients of another address, or be left from a crashed agent.
    const isNewAddress = address != null && address !== this.#address;
    const isCurrent = this.#table.has(rules) && !isNewAddress;
    if (!isCurrent) this.#loadedAtMs = nowMs;
    // A job that has just started the module reports its health within seconds.
    const isFresh = isCurrent && Math.abs(nowMs - this.#loadedAtMs) < READ_MS;
    const isDue =
      (isFresh || Math.abs(nowMs - this.#readAtMs) >= READ_MS) &&
      [...serving.keys()].some((id) => !isRecent(this.recordOf(id), nowMs));
    // A module that has just stopped serving may have had a client since the last listing.
    const shouldRead = !isNewAddress && (isDue || (!isCurrent && this.#table.error === null));
    const served = shouldRead ? await this.#table.read() : [];
    if (shouldRead) this.#readAtMs = nowMs;
    for (const id of moduleIds) {
      const ports = (this.#watched.get(id) ?? []).filter((port) => served.includes(port));
      const record = nextRecord(this.recordOf(id), { address, ports, nowMs });
      if (record === undefined) this.forget(id);
      else this.#records.set(id, JSON.stringify(record));
    }
    // A failed load is repeated only as often as a listing.
    if (!isCurrent && (this.#table.error === null || isDue)) await this.#table.load(rules);
    [this.#watched, this.#address] = [serving, address];
  }
}
