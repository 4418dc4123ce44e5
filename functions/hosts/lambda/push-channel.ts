/**
 * Wakes agents through an API Gateway WebSocket. A message carries no data: the agent reacts with its
 * signed polls, so a lost message only delays a command until the node's next report.
 */
import * as z from "zod/mini";
import { ok } from "#model/shared/result.ts";
import type { SignedBy } from "../../access/nodes/request-signature.ts";
import { Collection } from "../../state/collection.ts";
import type { RecordStore } from "../../state/ports.ts";

const Connection = z.object({ connectionId: z.string() });
/** Ignores a closed connection. */
export type PostToConnection = (connectionId: string) => Promise<void>;

export class PushChannel {
  readonly url: string;
  /** Each node's latest connection. */
  readonly #connections: Collection<z.infer<typeof Connection>>;
  readonly #post: PostToConnection;

  constructor(records: RecordStore, url: string, post: PostToConnection) {
    this.url = url;
    this.#connections = new Collection(records, "connections", Connection);
    this.#post = post;
  }

  async register({ clusterId, nodeId }: SignedBy, connectionId: string): Promise<boolean> {
    return (await this.#connections.change(clusterId, nodeId, () => ok({ connectionId }))).ok;
  }

  async wake({ clusterId, nodeId }: SignedBy): Promise<void> {
    const connection = await this.#connections.read(clusterId, nodeId);
    // A closed connection keeps its record, because an unfinished handshake looks the same.
    if (connection !== null) await this.#post(connection.value.connectionId);
  }
}
