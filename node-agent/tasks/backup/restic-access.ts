/** How restic reaches a repository. Secrets go in its environment, never on its command line. Pure. */
import { join } from "node:path";
import { FILE_VARIABLES } from "#model/backup/credentials.ts";
import type { Repository } from "#model/contract/jobs/backups.ts";

type Access = {
  readonly environment: Readonly<Record<string, string>>;
  readonly options: readonly string[];
  /** Contents by path. */
  readonly files: ReadonlyMap<string, string>;
  /** Where ssh writes its errors, because restic can exit before it has passed them on. */
  readonly logPath: string;
};

/** From this version on, rclone takes Azure's endpoint as the account's URL instead of a domain. */
const RCLONE_MINOR_WITH_URL = 61;

export const dependsOnRcloneVersion = ({ url, credentials }: Repository): boolean =>
  url.startsWith("azure:") && credentials?.["AZURE_ENDPOINT"] !== undefined;

/** `folder` is where the credentials that restic reads from files will be. */
export function resticAccess(
  { url, key, credentials = {} }: Repository,
  folder: string,
  rcloneMinor = RCLONE_MINOR_WITH_URL,
): Access {
  const logPath = join(folder, "ssh.log");
  const environment: Record<string, string> = {
    ...credentials,
    RESTIC_REPOSITORY: url,
    RESTIC_PASSWORD: key,
  };
  const files = new Map<string, string>();
  for (const name of FILE_VARIABLES.filter((one) => one in credentials)) {
    environment[name] = join(folder, name);
    // ssh rejects a key without its final newline.
    files.set(join(folder, name), `${credentials[name]?.trim()}\n`);
  }
  const {
    RESTIC_CACERT: authority,
    RESTIC_REST_USERNAME: user,
    RESTIC_REST_PASSWORD: password = "",
  } = environment;
  const options = authority === undefined ? [] : ["--cacert", authority];
  if (url.startsWith("sftp:"))
    options.push("-o", `sftp.command=${sshCommand(url, environment, logPath)}`);
  if (url.startsWith("azure:"))
    Object.assign(environment, azureVariables(url, credentials, rcloneMinor));
  // Older versions take these only from the URL.
  if (url.startsWith("rest:") && user !== undefined) {
    environment["RESTIC_REPOSITORY"] = url.replace(
      "//",
      `//${encodeURIComponent(user)}:${encodeURIComponent(password)}@`,
    );
  }
  return { environment, options, files, logPath };
}

function sshCommand(
  url: string,
  { SSH_KEY: key, SSH_KNOWN_HOSTS: hosts }: Access["environment"],
  logPath: string,
): string {
  const [, host = "", port] =
    /^sftp:\/\/([^/]+?)(?::(\d+))?\//.exec(url) ?? /^sftp:([^:]+)/.exec(url) ?? [];
  return [
    "ssh -o BatchMode=yes -o ConnectTimeout=20 -o ServerAliveInterval=20",
    `-E '${logPath}'`,
    ...(key === undefined ? [] : [`-o IdentitiesOnly=yes -i '${key}'`]),
    ...(hosts === undefined ? [] : [`-o 'UserKnownHostsFile=${hosts}'`]),
    ...(port === undefined ? [] : [`-p ${port}`]),
    `${host.replace(/[[\]]/g, "")} -s sftp`,
  ].join(" ");
}

/** Through rclone: Debian 13 builds restic without Azure, and earlier builds lack managed identities. */
function azureVariables(
  url: string,
  credentials: Access["environment"],
  rcloneMinor: number,
): Access["environment"] {
  const [account = "", ...path] = url.slice("azure://".length).split("/");
  const { AZURE_ACCOUNT_KEY: key, AZURE_CLIENT_ID: clientId, AZURE_ENDPOINT: domain } = credentials;
  const needsUrl = rcloneMinor >= RCLONE_MINOR_WITH_URL && domain?.includes("://") === false;
  const endpoint = needsUrl ? `https://${account}.${domain}` : domain;
  return {
    RESTIC_REPOSITORY: `rclone::azureblob:${path.join("/")}`,
    RCLONE_CONFIG: "/dev/null",
    RCLONE_AZUREBLOB_ACCOUNT: account,
    ...(key === undefined ? { RCLONE_AZUREBLOB_USE_MSI: "true" } : { RCLONE_AZUREBLOB_KEY: key }),
    ...(clientId === undefined ? {} : { RCLONE_AZUREBLOB_MSI_CLIENT_ID: clientId }),
    ...(endpoint === undefined ? {} : { RCLONE_AZUREBLOB_ENDPOINT: endpoint }),
  };
}
