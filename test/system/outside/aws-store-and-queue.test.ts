/**
 * The store and the queue against moto. Unlike AWS, moto does not make a conditional write atomic across
 * its threads, throttle or expire items; test/system/contract covers races and lost responses.
 */
import { randomBytes, randomUUID } from "node:crypto";
import { DynamoDBClient } from "@aws-sdk/client-dynamodb";
import { CreateQueueCommand, ReceiveMessageCommand, SQSClient } from "@aws-sdk/client-sqs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createTable } from "../../../demo/cloud-emulator/testing/aws/dynamodb/emulated-tables.ts";
import { SWEEP_GROUP, sendLater } from "../../../functions/operations/queue/messages.ts";
import { sqsQueue } from "../../../functions/state/queues/sqs-queue.ts";
import { dynamodbNonces } from "../../../functions/state/stores/dynamodb/dynamodb-nonces.ts";
import {
  dynamodbBlobStore,
  openDynamodbRecords,
} from "../../../functions/state/stores/dynamodb/dynamodb-store.ts";
import { testItemFormats } from "../contract/dynamodb/item-format.ts";
import { LACKING, type Moto, startMoto } from "./tools.ts";

let moto: Moto;
beforeAll(async () => {
  if (LACKING === "") moto = await startMoto();
});
afterAll(() => moto?.stop());

const makeTable = () => createTable(new DynamoDBClient(moto.client), randomUUID(), 60_000);
const openRecords = async () => openDynamodbRecords(await makeTable(), "id", "store-1");

describe.skipIf(LACKING !== "")(`the store on moto${LACKING}`, () => {
  testItemFormats(makeTable);

  test("a record changes only under its current version", async () => {
    const records = await openRecords();
    const key = { partition: "witness/prod", id: "shop" };
    for (const version of [0, 1]) {
      expect(await records.write(key, version, "first")).toBe(true);
      expect(await records.write(key, version, "second")).toBe(false);
    }
    expect(await records.remove(key, 1)).toBe(false);
    expect(await records.read(key)).toEqual({ id: "shop", version: 2, text: "first" });
    expect(await records.remove(key, 2)).toBe(true);
  });

  test("a list continues past the 1 MB page limit", async () => {
    const records = await openRecords();
    const text = randomBytes(280_000).toString("base64");
    for (const id of "edcba") await records.write({ partition: "p", id }, 0, text);
    expect((await records.list("p", "a")).map(({ id }) => id)).toEqual([..."bcde"]);
  });

  test("a blob round-trips, and a nonce is accepted only once", async () => {
    const table = await makeTable();
    // AWS counts the raw bytes of a binary value. moto counts its base64 form and refuses a full part.
    const bytes = randomBytes(290_000);
    await dynamodbBlobStore(table).put("aa", bytes);
    expect(bytes.equals((await dynamodbBlobStore(table).get("aa")) ?? Buffer.of())).toBe(true);
    const claim = () => dynamodbNonces(table).claim("prod/node1", "nonce", Date.now() + 60_000);
    expect([await claim(), await claim()]).toEqual(["new", "seen"]);
  });
});

async function openQueue() {
  const client = new SQSClient(moto.client);
  const Attributes = {
    FifoQueue: "true",
    VisibilityTimeout: "600",
    DeduplicationScope: "messageGroup",
  };
  const { QueueUrl = "" } = await client.send(
    new CreateQueueCommand({ QueueName: `${randomUUID()}.fifo`, Attributes }),
  );
  const receive = async () => {
    const { Messages } = await client.send(new ReceiveMessageCommand({ QueueUrl }));
    return { body: Messages?.[0]?.Body, receipt: Messages?.[0]?.ReceiptHandle ?? "" };
  };
  return { queue: sqsQueue(QueueUrl, client), receive };
}

describe.skipIf(LACKING !== "")(`the queue on moto${LACKING}`, () => {
  test("sweep messages go to one consumer at a time and do not block a move", async () => {
    const { queue, receive } = await openQueue();
    for (const body of ["first", "second"]) await queue.send(SWEEP_GROUP, body);
    await queue.send("prod", "move");
    const first = await receive();
    expect((await receive()).body).toBe("move");
    expect((await receive()).body).toBeUndefined();
    await queue.complete(first.receipt);
    expect((await receive()).body).toBe("second");
  });

  test("a failed message returns before the visibility timeout", async () => {
    const { queue, receive } = await openQueue();
    await queue.send("prod", "move");
    await queue.redeliver((await receive()).receipt, 1);
    await expect.poll(async () => (await receive()).body, { timeout: 30_000 }).toBe("move");
  });

  test("delayed retries merge and do not block their cluster", async () => {
    const { queue, receive } = await openQueue();
    for (const nowMs of [0, 100])
      await sendLater(queue, { clusterId: "prod", isSweep: false }, nowMs, 8_000);
    const delayed = await receive();
    await queue.redeliver(delayed.receipt, 300);
    await queue.send("prod", "move");
    expect((await receive()).body).toBe("move");
    await queue.complete(delayed.receipt);
    expect((await receive()).body).toBeUndefined();
  });
});
