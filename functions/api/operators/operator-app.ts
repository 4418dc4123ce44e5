/** The HTTP application of the operator listener: API, sign-in and console files. */
import type { Hono } from "hono";
import { RELEASE_HEADER } from "#model/contract/routes/release-header.ts";
import manifest from "../../../package.json" with { type: "json" };
import type { ApiDeps } from "../http/api-deps.ts";
import { type AppOptions, buildApp } from "../http/app.ts";
import { authenticateUsers } from "../http/authenticate.ts";
import { browserGuard, securityHeaders } from "./browser-guard.ts";
import { consoleFiles } from "./console-files.ts";

export interface OperatorAppOptions extends Pick<AppOptions, "routes" | "addressOf"> {
  /** Allowed Host headers, including the port. */
  readonly hosts: () => ReadonlySet<string>;
  readonly consoleFolder: string;
}

export function buildOperatorApp(deps: ApiDeps, options: OperatorAppOptions): Hono {
  const { cp, users, cookies, audit } = deps;
  return buildApp({
    routes: options.routes,
    authenticate: authenticateUsers(users, cookies),
    validateHeaders: browserGuard(options.hosts),
    headers: (header) => ({ ...securityHeaders(header), [RELEASE_HEADER]: manifest.version }),
    audit,
    addressOf: options.addressOf,
    files: consoleFiles({ folder: options.consoleFolder, users, cookies }),
    random: cp.random,
    logger: cp.logger,
  });
}
