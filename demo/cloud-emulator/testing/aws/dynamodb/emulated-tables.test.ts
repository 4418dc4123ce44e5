import { setTimeout as pause } from "node:timers/promises";
import { BatchWriteItemCommand, ListTablesCommand } from "@aws-sdk/client-dynamodb";
import { expect, onTestFinished, test } from "vitest";
import { EmulatedTables } from "./emulated-tables.ts";

test("a stop amid requests closes the listener, and throws nothing", async () => {
  const uncaught: unknown[] = [];
  process.setUncaughtExceptionCaptureCallback((error) => uncaught.push(error));
  onTestFinished(() => process.setUncaughtExceptionCaptureCallback(null));
  const tables = await EmulatedTables.start();
  const { name } = await tables.make();
  const items = Array.from({ length: 25 }, (_, index) => ({
    PutRequest: { Item: { pk: { S: "p" }, sk: { S: String(index) } } },
  }));
  const writes = Array.from({ length: 40 }, () =>
    tables.client.send(new BatchWriteItemCommand({ RequestItems: { [name]: items } })),
  );
  await Promise.race(writes);
  await tables.stop();
  await Promise.allSettled(writes);
  await pause(100);
  expect(uncaught).toEqual([]);
  await expect(tables.client.send(new ListTablesCommand())).rejects.toThrow("ECONNREFUSED");
});
