/** The system that moves into a machine: this node's own, or that of another server. */

import type { End, Remote } from "../copier/copier.ts";
import { FileReader } from "../copier/file-reader.ts";
import { FileWriter } from "../copier/file-writer.ts";
import { type AdoptionRecord, mayBeReleased } from "./adoption.ts";
import type { MovingServer } from "./moving-server.ts";
import { SourceListener } from "./source-listener.ts";
import { SourceSystem } from "./source-system.ts";
import { SOURCE_VIEW } from "./views.ts";

/** A server dials twice a second. One that has released its address may have to renew a DHCP lease. */
const DIAL_MS_MAX = { connected: 15_000, released: 60_000 };

export type Source = End & {
  readonly system: Remote<SourceSystem>;
  /** Absent for this node. */
  readonly server?: Remote<MovingServer>;
  close(): void;
};

export const sourceFiles = (): { reader: FileReader; writer: FileWriter } => ({
  reader: new FileReader(SOURCE_VIEW),
  writer: new FileWriter(SOURCE_VIEW, true),
});

export async function openSource(record: AdoptionRecord): Promise<Source> {
  const { pairing } = record;
  if (pairing === undefined)
    return { ...sourceFiles(), system: new SourceSystem(), close: () => undefined };
  const listener = new SourceListener(pairing);
  await listener.listen();
  return await listener.awaitSource(DIAL_MS_MAX[mayBeReleased(record) ? "released" : "connected"]);
}

export async function withSource<T>(
  record: AdoptionRecord,
  use: (source: Source) => Promise<T>,
): Promise<T> {
  const source = await openSource(record);
  try {
    return await use(source);
  } finally {
    source.close();
  }
}
