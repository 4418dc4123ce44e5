/** DynamoDB, KMS and S3, whose tables, key and buckets outlive a stack. Adds the calls that dynalite lacks. */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { DeleteTableCommand, PutItemCommand, paginateScan } from "@aws-sdk/client-dynamodb";
import { until } from "#model/testing/until.ts";
import { createTable, EmulatedTables } from "../aws/dynamodb/emulated-tables.ts";
import { EmulatedKey } from "../aws/kms/emulated-key.ts";
import { type Actions, HOST, type Json, S3_PORT, S3_URL } from "./layout.ts";

export const dynamoDb = await EmulatedTables.start();
export const kms = await EmulatedKey.start();
/** Descriptions by name. */
export const tables = new Map<string, Json>();
export const keys = new Set<string>();
export const buckets = new Set<string>();

/** Starts moto with the first bucket. */
export async function addBucket(name: string): Promise<void> {
  if (buckets.size === 0)
    spawn("moto_server", ["-H", HOST, "-p", String(S3_PORT)], { stdio: "ignore" });
  buckets.add(name);
  const create = () => fetch(`${S3_URL}/${name}`, { method: "PUT" }).catch(() => sleep(500, null));
  await until(async () => (await create())?.ok === true, "moto", 120_000);
}

export async function addTable(
  TableName: string,
  DeletionProtectionEnabled: boolean,
): Promise<void> {
  if (tables.has(TableName)) throw new Error(`Table already exists: ${TableName}`);
  await createTable(dynamoDb.client, TableName, 30_000);
  tables.set(TableName, {
    TableName,
    TableId: randomUUID(),
    TableStatus: "ACTIVE",
    DeletionProtectionEnabled,
  });
}

function tableOf(name: string): Json {
  if (!tables.has(name)) throw new Error(`Table not found: ${name}`);
  return tables.get(name);
}

const update = (input: Json): object => Object.assign(tableOf(input.TableName), input);

export const STORAGE: Actions = {
  DescribeTable: ({ TableName }) => ({ Table: tableOf(TableName) }),
  UpdateTable: update,
  UpdateTimeToLive: update,
  UpdateContinuousBackups: update,
  /** Copies the current items, whichever time is requested. */
  async RestoreTableToPointInTime({ SourceTableName, TargetTableName }) {
    const { client } = dynamoDb;
    await addTable(TargetTableName, false);
    for await (const { Items = [] } of paginateScan({ client }, { TableName: SourceTableName })) {
      for (const Item of Items)
        await client.send(new PutItemCommand({ TableName: TargetTableName, Item }));
    }
    return {};
  },
  async DeleteTable({ TableName }) {
    if (tableOf(TableName).DeletionProtectionEnabled)
      throw new Error(`${TableName} is protected against deletion`);
    tables.delete(TableName);
    await dynamoDb.client.send(new DeleteTableCommand({ TableName }));
    return {};
  },
  ScheduleKeyDeletion({ KeyId }) {
    if (!keys.delete(KeyId)) throw new Error(`Key not found: ${KeyId}`);
    return { KeyId };
  },
};
