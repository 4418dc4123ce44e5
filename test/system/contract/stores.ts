import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EmulatedTables } from "../../../demo/cloud-emulator/testing/aws/dynamodb/emulated-tables.ts";
import type { BlobStore, EventLog, RecordStore } from "../../../functions/state/ports.ts";
import {
  dynamodbBlobStore,
  openDynamodbRecords,
} from "../../../functions/state/stores/dynamodb/dynamodb-store.ts";
import { pagedEventLog } from "../../../functions/state/stores/paged/paged-event-log.ts";
import { Database } from "../../../functions/state/stores/sqlite/database.ts";
import {
  sqliteBlobStore,
  sqliteEventLog,
  sqliteRecordStore,
} from "../../../functions/state/stores/sqlite/sqlite-store.ts";
import {
  memoryBlobStore,
  memoryEventLog,
  memoryRecordStore,
} from "../../../functions/state/stores/testing/memory-store.ts";

/** The retention of the event logs. */
export const ENTRIES_MAX = 100;
export interface Stores {
  readonly records: RecordStore;
  readonly events: EventLog;
  readonly blobs: BlobStore;
}

export const ADAPTERS = ["memory", "sqlite", "dynamodb"] as const;

export class StoreBench {
  readonly folder = mkdtempSync(join(tmpdir(), "store-contract-"));
  readonly #databases: Database[] = [];
  readonly #tables: EmulatedTables;

  private constructor(tables: EmulatedTables) {
    this.#tables = tables;
  }

  static async start(): Promise<StoreBench> {
    return new StoreBench(await EmulatedTables.start());
  }

  async stop(): Promise<void> {
    await this.#tables.stop();
    for (const database of this.#databases) database.close();
    rmSync(this.folder, { recursive: true, force: true });
  }

  openSqlite(path: string, newStoreId: string): Database {
    const database = new Database(path, newStoreId);
    this.#databases.push(database);
    return database;
  }

  async open(adapter: (typeof ADAPTERS)[number]): Promise<Stores> {
    if (adapter === "memory") {
      return {
        records: memoryRecordStore("store-1"),
        events: memoryEventLog(ENTRIES_MAX),
        blobs: memoryBlobStore(),
      };
    }
    if (adapter === "sqlite") {
      const database = this.openSqlite(
        join(this.folder, `${this.#databases.length}.db`),
        "store-1",
      );
      return {
        records: sqliteRecordStore(database),
        events: sqliteEventLog(database, ENTRIES_MAX),
        blobs: sqliteBlobStore(database),
      };
    }
    const table = await this.#tables.make();
    const records = await openDynamodbRecords(table, "table-id", "store-1");
    return {
      records,
      events: pagedEventLog(records, ENTRIES_MAX),
      blobs: dynamodbBlobStore(table),
    };
  }
}
