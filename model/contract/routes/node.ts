import { NodeMachines } from "../access/attested-join.ts";
import { CertificateList, JoinTokenList } from "../access/credentials.ts";
import {
  AddressChange,
  ReplaceRequest,
  RevokeRequest,
  TokenAnswer,
  TokenRequest,
} from "../access/enrolment.ts";
import { AcceptRequest } from "../agent/agent-run.ts";
import { PageQuery, paged } from "../paging.ts";
import { declareRoute, Nothing } from "./route.ts";

export const nodeApi = {
  listTokens: declareRoute("GET", "/v1/clusters/:c/tokens", {
    role: "viewer",
    query: PageQuery,
    response: paged(JoinTokenList),
  }),
  createToken: declareRoute("POST", "/v1/clusters/:c/tokens", {
    role: "admin",
    body: TokenRequest,
    response: TokenAnswer,
    status: 201,
  }),
  revokeToken: declareRoute("DELETE", "/v1/clusters/:c/tokens/:id", {
    role: "admin",
    response: Nothing,
  }),
  listCertificates: declareRoute("GET", "/v1/clusters/:c/certificates", {
    role: "viewer",
    query: PageQuery,
    response: paged(CertificateList),
  }),
  getMachines: declareRoute("GET", "/v1/clusters/:c/nodes/:n/machines", {
    role: "viewer",
    response: NodeMachines,
  }),
  allowMachines: declareRoute("PUT", "/v1/clusters/:c/nodes/:n/machines", {
    role: "admin",
    body: NodeMachines,
    response: NodeMachines,
  }),
  revoke: declareRoute("POST", "/v1/clusters/:c/nodes/:n/revocation", {
    role: "admin",
    body: RevokeRequest,
    response: Nothing,
  }),
  replace: declareRoute("POST", "/v1/clusters/:c/nodes/:n/replacement", {
    role: "admin",
    body: ReplaceRequest,
    response: TokenAnswer,
    status: 201,
  }),
  accept: declareRoute("POST", "/v1/clusters/:c/nodes/:n/acceptance", {
    role: "admin",
    body: AcceptRequest,
    response: Nothing,
  }),
  setAddresses: declareRoute("PUT", "/v1/clusters/:c/nodes/:n/addresses", {
    role: "admin",
    body: AddressChange,
    response: AddressChange,
  }),
};
