/** Logs the CLI in to a deployed control plane, using the IAM permission to invoke its function. */

import { copyFileSync, existsSync, readFileSync } from "node:fs";
import * as z from "zod/mini";
import { KeyWithSecret } from "#model/contract/access/users.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import type { AwsAccount } from "../../command/cloud/aws-account.ts";
import { Api } from "../../command/shared/api.ts";
import {
  type Context,
  contextPath,
  readContext,
  saveContext,
} from "../../command/shared/context.ts";
import { CliError, EXIT } from "../../command/shared/exit.ts";

const KEY_DAYS = 30;
const FirstRegion = z.object({ Url: z.string(), ApiFunction: z.string() });
const SecondRegion = z.object({ VoteUrl: z.string() });
const Outputs = z.record(z.string(), z.union([FirstRegion, SecondRegion]));
const Welcome = z.object({ path: z.nullable(z.string()) });

function currentLogin(): Context | null {
  try {
    return readContext(process.env, null);
  } catch {
    return null;
  }
}

/** Only an explicit rejection warrants a new key: the domain may not resolve yet. */
const isRejected = (login: Context): Promise<boolean> =>
  new Api(login, new AbortController().signal).call(sessionApi.me).then(
    () => false,
    (error: unknown) => error instanceof CliError && error.status === EXIT.notAllowed,
  );

function saveLogin(url: string, secret: string, previous: Context | null): void {
  const path = contextPath(process.env);
  if (existsSync(path) && previous?.url !== url) {
    const backup = `${path}.${Date.now()}`;
    copyFileSync(path, backup);
    console.error(`The previous login is kept in ${backup}`);
  }
  saveContext(process.env, { url, secret, cluster: null });
  console.error(`Logged in for ${KEY_DAYS} days; credentials saved to ${path}`);
}

export async function logIn(account: AwsAccount, outputsFile: string): Promise<void> {
  const stacks = Outputs.parse(JSON.parse(readFileSync(outputsFile, "utf8")));
  for (const { Url: url, ApiFunction: api } of Object.values(stacks).filter(
    (outputs) => "Url" in outputs,
  )) {
    const login = currentLogin();
    if (process.env["MIRRORFARM_URL"] !== undefined) {
      console.error("Not logging in, because MIRRORFARM_URL selects the control plane");
    } else if (login?.url !== url || (await isRejected(login))) {
      const key = { name: "deploy", grants: { "*": "admin" }, expiresInMs: KEY_DAYS * 86_400_000 };
      saveLogin(url, KeyWithSecret.parse(await account.invoke(api, { key })).secret, login);
    }
    const { path } = Welcome.parse(await account.invoke(api, { welcome: true }));
    console.log(
      path === null ? `Console: ${url}` : `Console (create the first admin): ${url}${path}`,
    );
  }
}
