/** DynamoDB tables on loopback that fail on demand. Each has the real table's key schema. */

import { type IncomingMessage, Server, type ServerResponse } from "node:http";
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import { CreateTableCommand, DescribeTableCommand, DynamoDBClient } from "@aws-sdk/client-dynamodb";
import dynalite from "dynalite";
import { closeServer, listenOnLoopback } from "#model/testing/loopback.ts";
import { fastRetries } from "../../../../../functions/state/stores/dynamodb/client-settings.ts";
import { Table } from "../../../../../functions/state/stores/dynamodb/table.ts";
import { Faults } from "../../../core/faults.ts";

const CREATE_POLLS_MAX = 500;

/** DynamoDB's error responses ("Error handling with DynamoDB", Developer Guide). */
const REFUSALS: Readonly<Record<string, readonly [number, string]>> = {
  throttled: [400, "com.amazonaws.dynamodb.v20120810#ProvisionedThroughputExceededException"],
  serverError: [500, "com.amazonaws.dynamodb.v20120810#InternalServerError"],
};

export class EmulatedTables {
  readonly faults = new Faults();
  readonly #server: Server;
  readonly client: DynamoDBClient;
  readonly endpoint: string;
  #tableCount = 0;

  private constructor(server: Server, port: number) {
    this.#server = server;
    this.endpoint = `http://127.0.0.1:${port}`;
    this.client = new DynamoDBClient({
      endpoint: this.endpoint,
      region: "eu-west-1",
      credentials: { accessKeyId: "test", secretAccessKey: "test" },
      ...fastRetries(),
    });
  }

  static async start(): Promise<EmulatedTables> {
    const server = dynalite({ createTableMs: 0 });
    // A busy Node server accepts connections slowly, so keep idle ones open.
    server.keepAliveTimeout = 0;
    const handler = server.listeners("request")[0];
    if (handler === undefined) throw new Error("dynalite answers nothing");
    const tables = new EmulatedTables(server, await listenOnLoopback(server));
    server.removeAllListeners("request");
    // One request per turn of the event loop, which also accepts only one connection per turn.
    let previous = Promise.resolve();
    server.on("request", (request, response) => {
      if (tables.#injectFault(request, response)) return;
      previous = previous.then(async () => {
        await nextTurn();
        if (!request.destroyed) handler.call(server, request, response);
      });
    });
    return tables;
  }

  /** Creates a table. The default request timeout allows for a busy host. */
  async make(requestMs = 30_000): Promise<Table> {
    this.#tableCount += 1;
    const TableName = `table-${this.#tableCount}`;
    return createTable(this.client, TableName, requestMs);
  }

  /** Drops the clients' keep-alive connections. */
  breakConnections(): void {
    this.#server.closeAllConnections();
  }

  async stop(): Promise<void> {
    this.client.destroy();
    // dynalite's own `close` also closes its database, and then throws from each request that is
    // still being executed. The database is only in memory, so it needs no close.
    this.#server.close = Server.prototype.close;
    await closeServer(this.#server);
  }

  /** Returns true if the request must not be executed. */
  #injectFault(request: IncomingMessage, response: ServerResponse): boolean {
    const [, operation = ""] = String(request.headers["x-amz-target"]).split(".");
    const kind = this.faults.consume(operation, null)?.kind ?? "";
    const refusal = REFUSALS[kind];
    if (refusal !== undefined) {
      const [status, type] = refusal;
      response.writeHead(status, { "content-type": "application/x-amz-json-1.0" });
      response.end(JSON.stringify({ __type: type, message: "as planned" }));
    }
    if (kind === "reset") response.destroy();
    // Execute the request, but drop its response.
    if (kind === "loseReply") response.end = () => response.destroy();
    return refusal !== undefined || kind === "reset" || kind === "hang";
  }
}

export async function createTable(
  client: DynamoDBClient,
  TableName: string,
  requestMs: number,
): Promise<Table> {
  // On a busy machine the client's short timeout would repeat the call, which then fails.
  const options = { requestTimeout: requestMs };
  await client.send(
    new CreateTableCommand({
      TableName,
      BillingMode: "PAY_PER_REQUEST",
      AttributeDefinitions: [
        { AttributeName: "pk", AttributeType: "S" },
        { AttributeName: "sk", AttributeType: "S" },
      ],
      KeySchema: [
        { AttributeName: "pk", KeyType: "HASH" },
        { AttributeName: "sk", KeyType: "RANGE" },
      ],
    }),
    options,
  );
  for (let polls = 0; polls < CREATE_POLLS_MAX; polls += 1) {
    const { Table: table } = await client.send(new DescribeTableCommand({ TableName }), options);
    if (table?.TableStatus === "ACTIVE") {
      return new Table({ client, name: TableName, requestMs });
    }
    await pause(2);
  }
  throw new Error(`${TableName} does not become active`);
}
