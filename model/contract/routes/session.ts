import * as z from "zod/mini";
import {
  FirstAdminRequest,
  Me,
  PasswordChange,
  ProviderAnswer,
  ProviderUrl,
  SignInRequest,
  SignInWays,
} from "../access/users.ts";
import { Id, Word } from "../common.ts";
import { declareRoute, Nothing } from "./route.ts";

const Health = z.object({ status: z.literal("ok"), version: Word, storeId: Id });

export const sessionApi = {
  health: declareRoute("GET", "/v1/health", { role: "none", response: Health }),
  signInWays: declareRoute("GET", "/v1/sign-in", { role: "none", response: SignInWays }),
  createFirstAdmin: declareRoute("POST", "/v1/first-admin", {
    role: "none",
    body: FirstAdminRequest,
    response: Nothing,
  }),
  signIn: declareRoute("POST", "/v1/session", {
    role: "none",
    body: SignInRequest,
    response: Nothing,
  }),
  signOut: declareRoute("DELETE", "/v1/session", { role: "person", response: Nothing }),
  me: declareRoute("GET", "/v1/me", { role: "person", response: Me }),
  changePassword: declareRoute("PUT", "/v1/me/password", {
    role: "person",
    body: PasswordChange,
    response: Nothing,
  }),
  startProviderSignIn: declareRoute("POST", "/v1/sign-in/provider", {
    role: "none",
    response: ProviderUrl,
  }),
  finishProviderSignIn: declareRoute("POST", "/v1/sign-in/provider/answer", {
    role: "none",
    body: ProviderAnswer,
    response: Nothing,
  }),
};
