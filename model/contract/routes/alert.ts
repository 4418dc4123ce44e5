import * as z from "zod/mini";
import { Word } from "../common.ts";
import { PageQuery, paged } from "../paging.ts";
import {
  Alert,
  AlertList,
  AlertTimings,
  ChannelList,
  ChannelName,
  ChannelSettings,
  ChannelView,
  DeliveryAttempt,
  FleetChannelList,
} from "../status/alerts.ts";
import { declareRoute, Nothing } from "./route.ts";

/** A newer control plane may send kinds that this release does not know. */
const ReceivedAlert = z.extend(Alert, { kind: Word });
export type ReceivedAlert = z.infer<typeof ReceivedAlert>;
const alerts = z.array(ReceivedAlert);

export const alertApi = {
  list: declareRoute("GET", "/v1/clusters/:c/alerts", {
    role: "viewer",
    query: PageQuery,
    response: paged(AlertList),
    clientResponse: z.extend(paged(AlertList), { open: alerts, history: alerts }),
  }),
  listChannels: declareRoute("GET", "/v1/clusters/:c/alert-channels", {
    role: "viewer",
    query: PageQuery,
    response: paged(ChannelList),
  }),
  saveChannel: declareRoute("PUT", "/v1/clusters/:c/alert-channels/:id", {
    role: "admin",
    id: ChannelName,
    body: ChannelSettings,
    response: ChannelView,
  }),
  validateChannel: declareRoute("POST", "/v1/clusters/:c/alert-channels/:id/validation", {
    role: "admin",
    id: ChannelName,
    body: ChannelSettings,
    response: z.object({ isUnchanged: z.boolean() }),
  }),
  removeChannel: declareRoute("DELETE", "/v1/clusters/:c/alert-channels/:id", {
    role: "admin",
    id: ChannelName,
    response: Nothing,
  }),
  testChannel: declareRoute("POST", "/v1/clusters/:c/alert-channels/:id/test", {
    role: "admin",
    id: ChannelName,
    response: DeliveryAttempt,
  }),
  setTimings: declareRoute("PUT", "/v1/clusters/:c/alert-timings", {
    role: "admin",
    body: AlertTimings,
    response: AlertTimings,
  }),
};

/** The channels that serve all clusters. */
export const fleetChannelApi = {
  listChannels: declareRoute("GET", "/v1/alert-channels", {
    role: "viewer",
    query: PageQuery,
    response: paged(FleetChannelList),
  }),
  saveChannel: declareRoute("PUT", "/v1/alert-channels/:id", {
    role: "admin",
    id: ChannelName,
    body: ChannelSettings,
    response: ChannelView,
  }),
  validateChannel: declareRoute("POST", "/v1/alert-channels/:id/validation", {
    role: "admin",
    id: ChannelName,
    body: ChannelSettings,
    response: z.object({ isUnchanged: z.boolean() }),
  }),
  removeChannel: declareRoute("DELETE", "/v1/alert-channels/:id", {
    role: "admin",
    id: ChannelName,
    response: Nothing,
  }),
  testChannel: declareRoute("POST", "/v1/alert-channels/:id/test", {
    role: "admin",
    id: ChannelName,
    response: DeliveryAttempt,
  }),
};
