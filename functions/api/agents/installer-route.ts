import { enrolmentApi } from "#model/contract/routes/enrolment.ts";
import { ok } from "#model/shared/result.ts";
import { installerScript } from "../../access/nodes/installer.ts";
import type { ApiDeps } from "../http/api-deps.ts";
import { type Route, route } from "../http/route.ts";

export const installerRoute = ({ packages = [] }: ApiDeps): Route =>
  route(enrolmentApi.installer, {
    summary: "Returns the shell script that a token's join command downloads and verifies.",
    handle: async () => ok(new TextEncoder().encode(installerScript(packages))),
  });
