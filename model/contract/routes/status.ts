import * as z from "zod/mini";
import { ModuleName, NodeName } from "../common.ts";
import { PageQuery } from "../paging.ts";
import { EventRecord } from "../status/events.ts";
import { FleetPage, FleetQuery } from "../status/fleet.ts";
import { Changes, ChangesQuery } from "../status/snapshot.ts";
import { declareRoute } from "./route.ts";

const SeqNumber = z.coerce.number().check(z.minimum(0), z.maximum(Number.MAX_SAFE_INTEGER));

const EventsQuery = z.object({
  /** Returns events after this sequence number. By default, returns the newest matches. */
  after: z.optional(SeqNumber),
  limit: z.optional(z.coerce.number().check(z.minimum(1), z.maximum(500))),
  module: z.optional(ModuleName),
  node: z.optional(NodeName),
  kind: z.optional(z.string().check(z.regex(/^[A-Za-z,]{1,200}$/))),
  severity: z.optional(z.string().check(z.regex(/^[CEUSID]{1,6}$/))),
});

const Events = z.object({
  events: z.array(EventRecord),
  /** The last event scanned. Pass it as `after` to continue. */
  lastSeq: z.int(),
});

export const statusApi = {
  fleet: declareRoute("GET", "/v1/fleet", {
    role: "viewer",
    scope: "anywhere",
    query: z.extend(FleetQuery, PageQuery.shape),
    response: FleetPage,
  }),
  changes: declareRoute("GET", "/v1/clusters/:c/changes", {
    role: "viewer",
    query: ChangesQuery,
    response: Changes,
  }),
  stream: declareRoute("GET", "/v1/clusters/:c/stream", {
    role: "viewer",
    query: ChangesQuery,
    response: "text/event-stream",
  }),
  events: declareRoute("GET", "/v1/clusters/:c/events", {
    role: "viewer",
    query: EventsQuery,
    response: Events,
  }),
};
