/** Third-party tools, most from conda-forge, that check the cloud templates, drivers and backup targets. */
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { unpackDebianPackages } from "../../setup/debian-packages.ts";

const PREFIX = process.env["MIRRORFARM_OUTSIDE_TOOLS"] ?? "/var/tmp/mirrorfarm-outside-tools";
const PACKAGES = [
  "moto=5.1.22",
  "opentofu=1.11.5",
  "terraform-provider-azurerm=4.74.0",
  "terraform-provider-google=7.33.0",
];
const AZURITE = "azurite@3.38.0";
const INSTALL_TIMEOUT_MS = 280_000;
const START_TIMEOUT_MS = 120_000;

function isInstalled(prefix = PREFIX, packages = PACKAGES): boolean {
  const metadata = join(prefix, "conda-meta");
  const records = existsSync(metadata) ? readdirSync(metadata) : [];
  return packages.every((pin) =>
    records.some((record) => record.startsWith(`${pin.replace("=", "-")}-`)),
  );
}

/** The skip reason to append to a suite's name; empty when the tools are available. */
export const LACKING: string =
  isInstalled() || spawnSync("micromamba", ["--version"]).status === 0 ? "" : " (needs micromamba)";

export interface OutsideTools {
  readonly tofu: string;
  /** For `tofu init -plugin-dir`; holds `registry.terraform.io/hashicorp/{azurerm,google}`. */
  readonly pluginDir: string;
  readonly motoServer: string;
}

/** Installs the tools if they are missing. A file lock serializes parallel test files. */
async function ensureInstalled(prefix: string, packages: string[]): Promise<void> {
  const install = `if [ -d "$0/conda-meta" ]; then verb=install; else verb=create; fi
    exec micromamba $verb --yes --quiet --prefix "$0" --override-channels --channel conda-forge "$@"`;
  // Even `true` takes the lock: another file's installation may be incomplete.
  const command = isInstalled(prefix, packages)
    ? ["true"]
    : ["sh", "-c", install, prefix, ...packages];
  await promisify(execFile)("flock", [`${prefix}.lock`, ...command], {
    timeout: INSTALL_TIMEOUT_MS,
  });
}

/** Installs the AWS CLI in a separate prefix, because the core does not need it. */
export async function awsCli(): Promise<string> {
  await ensureInstalled(`${PREFIX}-awscli`, ["awscli=2.36.47"]);
  return `${PREFIX}-awscli/bin/aws`;
}

/** Returns the directory of the servers of backup targets, and of a recent restic and rclone. */
export async function backupPrograms(): Promise<string> {
  const prefix = `${PREFIX}-backup-targets`;
  await ensureInstalled(prefix, [
    "minio-client=2025.08.13.08.35.41",
    "minio-server=2025.01.20.14.49.07",
    "openssh=10.5p1",
    "rclone=1.73.3",
    "restic=0.18.1",
  ]);
  return join(prefix, "bin");
}

/** Returns the program `azurite-blob` of Microsoft's npm package, which is too large for the lockfile. */
export async function azuriteBlob(): Promise<string> {
  const prefix = `${PREFIX}-${AZURITE}`;
  const install = `[ ! -d "$0" ] || exit 0
    npm install --prefix "$0.new" --ignore-scripts --no-audit --no-fund "$1"
    mv "$0.new" "$0"`;
  await promisify(execFile)("flock", [`${prefix}.lock`, "sh", "-ec", install, prefix, AZURITE], {
    timeout: INSTALL_TIMEOUT_MS,
  });
  return join(prefix, "node_modules/.bin/azurite-blob");
}

/** Returns restic's REST server, which Debian has from release 13 on. */
export async function restServerProgram(): Promise<string> {
  const root = `${PREFIX}-rest-server`;
  if (!existsSync(root)) {
    const unpacked = mkdtempSync(`${root}-`);
    await unpackDebianPackages(unpacked, ["restic-rest-server"], "trixie");
    renameSync(unpacked, root);
  }
  return join(root, "usr/bin/restic-rest-server");
}

export async function outsideTools(): Promise<OutsideTools> {
  await ensureInstalled(PREFIX, PACKAGES);
  return {
    tofu: join(PREFIX, "bin/tofu"),
    pluginDir: join(PREFIX, "plugins"),
    motoServer: join(PREFIX, "bin/moto_server"),
  };
}

export interface Moto {
  /** Options for any AWS SDK client. */
  readonly client: {
    readonly endpoint: string;
    readonly region: string;
    readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string };
  };
  /** The same as environment variables, with instance metadata and the user's profiles disabled. */
  readonly environment: Readonly<Record<string, string>>;
  stop(): Promise<void>;
}

/** Starts an empty moto (account 123456789012) on a free loopback port. */
export async function startMoto(settings: Readonly<Record<string, string>> = {}): Promise<Moto> {
  const { motoServer } = await outsideTools();
  const region = "eu-west-1";
  const isolated = {
    AWS_REGION: region,
    AWS_ACCESS_KEY_ID: "testing",
    AWS_SECRET_ACCESS_KEY: "testing",
    AWS_EC2_METADATA_DISABLED: "true",
    AWS_CONFIG_FILE: "/dev/null",
    AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
  };
  const server = spawn("setpriv", ["--pdeathsig=KILL", motoServer, "-H", "127.0.0.1", "-p", "0"], {
    env: { PATH: process.env["PATH"], ...isolated, ...settings },
    stdio: ["ignore", "ignore", "pipe"],
  });
  const closed = once(server, "close");
  const deadline = setTimeout(() => server.kill("SIGKILL"), START_TIMEOUT_MS);
  const endpoint = await new Promise<string>((resolve, reject) => {
    let lastLine = "";
    createInterface(server.stderr).on("line", (line) => {
      lastLine = line;
      const url = /Running on (http:\/\/127\.0\.0\.1:\d+)/.exec(line)?.[1];
      if (url !== undefined) resolve(url);
    });
    closed.then(() => reject(new Error(`moto did not start: ${lastLine}`)), reject);
  }).finally(() => clearTimeout(deadline));
  return {
    client: {
      endpoint,
      region,
      credentials: { accessKeyId: "testing", secretAccessKey: "testing" },
    },
    environment: { ...isolated, AWS_ENDPOINT_URL: endpoint },
    async stop() {
      server.kill("SIGKILL");
      await closed;
    },
  };
}
