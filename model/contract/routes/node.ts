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
    query: PageQuery,
    response: paged(JoinTokenList),
  }),
  createToken: declareRoute("POST", "/v1/clusters/:c/tokens", {
    body: TokenRequest,
    response: TokenAnswer,
    status: 201,
  }),
  revokeToken: declareRoute("DELETE", "/v1/clusters/:c/tokens/:id", { response: Nothing }),
  listCertificates: declareRoute("GET", "/v1/clusters/:c/certificates", {
    query: PageQuery,
    response: paged(CertificateList),
  }),
  getMachines: declareRoute("GET", "/v1/clusters/:c/nodes/:n/machines", { response: NodeMachines }),
  allowMachines: declareRoute("PUT", "/v1/clusters/:c/nodes/:n/machines", {
    body: NodeMachines,
    response: NodeMachines,
  }),
  revoke: declareRoute("POST", "/v1/clusters/:c/nodes/:n/revocation", {
    body: RevokeRequest,
    response: Nothing,
  }),
  replace: declareRoute("POST", "/v1/clusters/:c/nodes/:n/replacement", {
    body: ReplaceRequest,
    response: TokenAnswer,
    status: 201,
  }),
  accept: declareRoute("POST", "/v1/clusters/:c/nodes/:n/acceptance", {
    body: AcceptRequest,
    response: Nothing,
  }),
  setAddresses: declareRoute("PUT", "/v1/clusters/:c/nodes/:n/addresses", {
    body: AddressChange,
    response: AddressChange,
  }),
};
