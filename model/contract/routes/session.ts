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
  health: declareRoute("GET", "/v1/health", { response: Health }),
  signInWays: declareRoute("GET", "/v1/sign-in", { response: SignInWays }),
  createFirstAdmin: declareRoute("POST", "/v1/first-admin", {
    body: FirstAdminRequest,
    response: Nothing,
  }),
  signIn: declareRoute("POST", "/v1/session", { body: SignInRequest, response: Nothing }),
  signOut: declareRoute("DELETE", "/v1/session", { response: Nothing }),
  me: declareRoute("GET", "/v1/me", { response: Me }),
  changePassword: declareRoute("PUT", "/v1/me/password", {
    body: PasswordChange,
    response: Nothing,
  }),
  startProviderSignIn: declareRoute("POST", "/v1/sign-in/provider", { response: ProviderUrl }),
  finishProviderSignIn: declareRoute("POST", "/v1/sign-in/provider/answer", {
    body: ProviderAnswer,
    response: Nothing,
  }),
};
