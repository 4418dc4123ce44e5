import * as z from "zod/mini";
import { AddressDrivers, AddressPreflight, AddressProposal } from "../cluster/address-drivers.ts";
import { AddressPermissions } from "../cluster/configuration.ts";
import { EventBridgeEvent } from "../cluster/event-bridge.ts";
import { Provisioning } from "../cluster/provisioning.ts";
import { NodeName } from "../common.ts";
import { PROJECT_COPY_CHARACTERS_MAX, ProjectCopy, StoredProject } from "../jobs/updates.ts";
import { PageQuery, paged } from "../paging.ts";
import { declareRoute, Nothing } from "./route.ts";

const AffectedNodes = z.object({ nodes: z.array(z.object({ cluster: NodeName, node: NodeName })) });

export const cloudApi = {
  provisioning: declareRoute("GET", "/v1/provisioning", { role: "admin", response: Provisioning }),
  saveProject: declareRoute("PUT", "/v1/clusters/:c/project", {
    role: "admin",
    body: ProjectCopy,
    bodyBytesMax: 2 * PROJECT_COPY_CHARACTERS_MAX,
    response: Nothing,
  }),
  getProject: declareRoute("GET", "/v1/clusters/:c/project", {
    role: "admin",
    response: StoredProject,
  }),
  reportEvent: declareRoute("POST", "/v1/cloud-events", {
    role: "viewer",
    body: EventBridgeEvent,
    response: AffectedNodes,
  }),
  addressDrivers: declareRoute("GET", "/v1/address-drivers", {
    role: "viewer",
    scope: "anywhere",
    query: PageQuery,
    response: paged(AddressDrivers),
  }),
  addressPreflight: declareRoute("POST", "/v1/clusters/:c/address-preflight", {
    role: "admin",
    body: AddressProposal,
    response: AddressPreflight,
  }),
  addressPermissions: declareRoute("GET", "/v1/clusters/:c/address-permissions", {
    role: "viewer",
    response: AddressPermissions,
  }),
};
