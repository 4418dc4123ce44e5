/**
 * The second Region's stack is created after the first, which therefore cannot be given its URL. The
 * second Region's sweep stores the URL in the table, and the first Region announces it to the nodes.
 */
import { DescribeTableCommand } from "@aws-sdk/client-dynamodb";
import * as z from "zod/mini";
import { SecondRegionUrl } from "#model/contract/agent/report.ts";
import { Collection } from "../../state/collection.ts";
import type { Clock, RecordStore } from "../../state/ports.ts";
import { EVERYWHERE } from "../../state/records.ts";
import type { Table } from "../../state/stores/dynamodb/table.ts";

const CACHE_MS = 60_000;
/** `storeId` detects an entry in a restored table, whose Region still uses the original one. */
const Entry = z.object({ url: SecondRegionUrl, storeId: z.string() });
const entriesOf = (records: RecordStore): Collection<z.infer<typeof Entry>> =>
  new Collection(records, "regions", Entry);

/** Throws unless the table is strongly consistent, which an `existingTable` may not be. */
export async function registerSecondRegion(
  table: Table,
  records: RecordStore,
  region: string,
  url: string,
): Promise<void> {
  const { storeId } = records;
  const stored = await entriesOf(records).read(EVERYWHERE, region);
  if (stored?.value.url === url && stored.value.storeId === storeId) return;
  const command = new DescribeTableCommand({ TableName: table.name });
  const described = await table.sendIdempotent((client, options) => client.send(command, options));
  if (described.Table?.MultiRegionConsistency !== "STRONG") {
    throw new Error(
      `table ${table.name} is not strongly consistent across Regions, so ${region} must not vote: remove "replicated" from the deployment`,
    );
  }
  await entriesOf(records).write(EVERYWHERE, region, stored?.version ?? 0, { url, storeId });
}

/**
 * A missing entry is not cached, or one Lambda instance would withdraw the URL that another has
 * just announced to the nodes.
 */
export function secondRegionFinder(
  records: RecordStore,
  clock: Clock,
  region: string,
): () => Promise<string | undefined> {
  let url: string | undefined;
  let readAtMs = 0;
  return async () => {
    if (url !== undefined && clock.nowMs() - readAtMs < CACHE_MS) return url;
    const entry = (await entriesOf(records).read(EVERYWHERE, region))?.value;
    url = entry?.storeId === records.storeId ? entry.url : undefined;
    readAtMs = clock.nowMs();
    return url;
  };
}
