import {
  AuditPage,
  AuditQuery,
  Descendants,
  KeyList,
  KeyWithSecret,
  NewGrants,
  NewKey,
  NewPerson,
  PeopleList,
  PersonView,
  PersonWithPassword,
  ProviderChoice,
  ProviderSettings,
  ProviderView,
  RevokedAccess,
  RevokedKey,
  RevokeKeyQuery,
} from "../access/users.ts";
import { PageQuery, paged } from "../paging.ts";
import { declareRoute, Nothing } from "./route.ts";

export const accessApi = {
  listUsers: declareRoute("GET", "/v1/people", {
    role: "admin",
    query: PageQuery,
    response: paged(PeopleList),
  }),
  createUser: declareRoute("POST", "/v1/people", {
    role: "admin",
    body: NewPerson,
    response: PersonWithPassword,
    status: 201,
  }),
  setGrants: declareRoute("PUT", "/v1/people/:id", {
    role: "admin",
    body: NewGrants,
    response: PersonView,
  }),
  resetPassword: declareRoute("POST", "/v1/people/:id/password", {
    role: "admin",
    response: PersonWithPassword,
  }),
  removeUser: declareRoute("DELETE", "/v1/people/:id", { role: "admin", response: RevokedAccess }),
  listKeys: declareRoute("GET", "/v1/keys", {
    role: "viewer",
    scope: "anywhere",
    query: PageQuery,
    response: paged(KeyList),
  }),
  createKey: declareRoute("POST", "/v1/keys", {
    role: "viewer",
    scope: "anywhere",
    body: NewKey,
    response: KeyWithSecret,
    status: 201,
  }),
  revokeKey: declareRoute("DELETE", "/v1/keys/:id", {
    role: "viewer",
    scope: "anywhere",
    query: RevokeKeyQuery,
    response: RevokedKey,
  }),
  keyDescendants: declareRoute("GET", "/v1/keys/:id/descendants", {
    role: "viewer",
    scope: "anywhere",
    response: Descendants,
  }),
  userDescendants: declareRoute("GET", "/v1/people/:id/descendants", {
    role: "admin",
    response: Descendants,
  }),
  getProvider: declareRoute("GET", "/v1/provider", { role: "admin", response: ProviderChoice }),
  setProvider: declareRoute("PUT", "/v1/provider", {
    role: "admin",
    body: ProviderSettings,
    response: ProviderView,
  }),
  removeProvider: declareRoute("DELETE", "/v1/provider", { role: "admin", response: Nothing }),
  audit: declareRoute("GET", "/v1/audit", {
    role: "admin",
    query: AuditQuery,
    response: AuditPage,
  }),
  clusterAudit: declareRoute("GET", "/v1/clusters/:c/audit", {
    role: "admin",
    query: AuditQuery,
    response: AuditPage,
  }),
};
