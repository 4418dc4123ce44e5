/** A server on loopback for each kind of backup target. */
import { execSync, spawn } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { freePort } from "#model/testing/free-port.ts";
import { IS_PRIVILEGED } from "../../../../node-agent/platform/testing/privileges.ts";
import { waitFor } from "../../../lab/command.ts";
import { azuriteBlob, backupPrograms, restServerProgram } from "../tools.ts";

const START_MS_MAX = 120_000;
const PASSWORD = "se/cr@t w0rd:%";

type Variables = Readonly<Record<string, string>>;

/** `url` is as an operator types it, without the module's path. */
export type Access = { readonly url: string; readonly credentials: Variables };

export type Target = Access & {
  /** Each entry changes the credentials so that the connection must be refused. */
  readonly rejected: Readonly<Record<string, Variables>>;
  /** The protection that the guide describes. */
  readonly appendOnly?: Access;
  /** What a node needs in its own environment to reach the server. */
  readonly environment?: Variables;
};

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  return await once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

/** A temporary folder, and the servers that run in it. */
export class Host {
  readonly folder: string = mkdtempSync(join(tmpdir(), "backup-target-"));
  readonly #stops: (() => Promise<unknown>)[] = [];

  shell(script: string): string {
    const env = { PATH: process.env["PATH"], HOME: this.folder };
    return String(execSync(`set -e; ${script}`, { cwd: this.folder, env, stdio: "pipe" })).trim();
  }

  /** Writes `public.crt` and `private.key`, and returns the certificate. */
  certify(subject: string): string {
    return this.shell(`openssl req -x509 -newkey rsa:2048 -nodes -keyout private.key -out public.crt \
      -subj /CN=target -addext subjectAltName=${subject}; cat public.crt`);
  }

  /** Returns the port that it has passed to `commandFor`, once the server listens there. */
  async serve(commandFor: (port: number) => string, variables: Variables = {}): Promise<number> {
    const port = await freePort("tcp");
    const log = join(this.folder, `${port}.log`);
    const script = `exec setpriv --pdeathsig=KILL ${commandFor(port)} >${log} 2>&1`;
    const env = { PATH: process.env["PATH"], HOME: this.folder, ...variables };
    const server = spawn("sh", ["-c", script], { cwd: this.folder, env, stdio: "ignore" });
    const closed = once(server, "close");
    this.#stops.push(() => {
      server.kill("SIGKILL");
      return closed;
    });
    const hasSettled = async () => server.exitCode !== null || (await isListening(port));
    await waitFor(script, hasSettled, START_MS_MAX, 200);
    if (server.exitCode !== null) throw new Error(`${script}: ${readFileSync(log, "utf8")}`);
    return port;
  }

  async close(): Promise<void> {
    await Promise.all(this.#stops.map((stop) => stop()));
    rmSync(this.folder, { recursive: true });
  }
}

export async function openSsh(host: Host): Promise<Target> {
  const programs = await backupPrograms();
  const { folder } = host;
  // As root, sshd would need a system user of its own. It runs as an account that only it can see.
  const { username, uid } = IS_PRIVILEGED ? { username: "archive", uid: 64_999 } : userInfo();
  const asAccount = `unshare --mount sh -ec 'mount --bind passwd /etc/passwd; exec "$@"' -
    setpriv --pdeathsig=KILL --reuid=${uid} --regid=${uid} --clear-groups`.replace("\n", "");
  host.shell(`for key in host user other; do ${programs}/ssh-keygen -qt ed25519 -N '' -f $key; done
    echo ${username}:x:${uid}:${uid}::${folder}:/bin/sh >passwd
    chown -R ${uid} .`);
  const port = await host.serve((listened) =>
    [
      ...(IS_PRIVILEGED ? [asAccount] : []),
      `${programs}/sshd -De -f /dev/null -h ${folder}/host -o ListenAddress=127.0.0.1:${listened}`,
      `-o AuthorizedKeysFile=${folder}/user.pub -o StrictModes=no -o PidFile=none`,
      "-o PerSourcePenalties=no -o 'Subsystem=sftp internal-sftp'",
    ].join(" "),
  );
  const knownHosts = (key: string) => `[127.0.0.1]:${port} ${host.shell(`cat ${key}.pub`)}`;
  return {
    url: `sftp://${username}@127.0.0.1:${port}/${folder}/repositories`,
    credentials: { SSH_KEY: host.shell("cat user"), SSH_KNOWN_HOSTS: knownHosts("host") },
    rejected: {
      "another user key": { SSH_KEY: host.shell("cat other") },
      "another host key": { SSH_KNOWN_HOSTS: knownHosts("other") },
    },
  };
}

export async function restServer(host: Host): Promise<Target> {
  const program = await restServerProgram();
  const digest = createHash("sha1").update(PASSWORD).digest("base64");
  writeFileSync(join(host.folder, "users"), `node:{SHA}${digest}\n`);
  const credentials = {
    RESTIC_REST_USERNAME: "node",
    RESTIC_REST_PASSWORD: PASSWORD,
    RESTIC_CACERT: host.certify("IP:127.0.0.1"),
  };
  const serve = async (option: string): Promise<Access> => {
    const port = await host.serve(
      (listened) =>
        `${program} --listen 127.0.0.1:${listened} --path repositories --htpasswd-file users --tls --tls-cert public.crt --tls-key private.key ${option}`,
    );
    return { url: `rest:https://127.0.0.1:${port}`, credentials };
  };
  return {
    ...(await serve("")),
    rejected: { "another password": { RESTIC_REST_PASSWORD: "another-password" } },
    appendOnly: await serve("--append-only"),
  };
}

/** The guide's rule for S3: only locks may be deleted. */
const APPEND_ONLY_POLICY = {
  Version: "2012-10-17",
  Statement: [
    {
      Effect: "Allow",
      Action: ["s3:ListBucket", "s3:GetBucketLocation", "s3:GetObject", "s3:PutObject"],
      Resource: ["arn:aws:s3:::locked", "arn:aws:s3:::locked/*"],
    },
    { Effect: "Allow", Action: ["s3:DeleteObject"], Resource: ["arn:aws:s3:::locked/*/locks/*"] },
  ],
};

export async function minio(host: Host): Promise<Target> {
  const programs = await backupPrograms();
  const certificate = host.certify("IP:127.0.0.1");
  const port = await host.serve(
    (listened) => `${programs}/minio server --address 127.0.0.1:${listened} --certs-dir . data`,
    {
      MINIO_ROOT_USER: "owner",
      MINIO_ROOT_PASSWORD: PASSWORD,
      MINIO_BROWSER: "off",
      MINIO_UPDATE: "off",
    },
  );
  const endpoint = `https://127.0.0.1:${port}`;
  writeFileSync(join(host.folder, "policy.json"), JSON.stringify(APPEND_ONLY_POLICY));
  host.shell(`mc() { SSL_CERT_FILE=public.crt ${programs}/mc "$@"; }
    mc alias set target ${endpoint} owner '${PASSWORD}' --api s3v4
    timeout ${START_MS_MAX / 1000} env SSL_CERT_FILE=public.crt ${programs}/mc ready target
    mc mb target/backups
    mc mb --with-versioning target/locked
    mc admin user add target node '${PASSWORD}'
    mc admin policy create target append-only policy.json
    mc admin policy attach target append-only --user node`);
  const access = (bucket: string, user: string): Access => ({
    url: `s3:${endpoint}/${bucket}`,
    credentials: {
      AWS_ACCESS_KEY_ID: user,
      AWS_SECRET_ACCESS_KEY: PASSWORD,
      RESTIC_CACERT: certificate,
    },
  });
  return {
    ...access("backups", "owner"),
    rejected: {
      "an unknown key id": { AWS_ACCESS_KEY_ID: "unknown" },
      "another secret key": { AWS_SECRET_ACCESS_KEY: "another-secret" },
    },
    appendOnly: access("locked", "node"),
  };
}

/** The account's host name is in no DNS, so the nodes reach it through a proxy. */
export async function azurite(host: Host): Promise<Target> {
  const program = await azuriteBlob();
  const newKey = () => randomBytes(32).toString("base64");
  const key = newKey();
  host.certify("DNS:account.blob.test");
  const port = await host.serve(
    (listened) =>
      `${process.execPath} ${program} --blobHost 127.0.0.1 --blobPort ${listened} --cert public.crt --key private.key --inMemoryPersistence --disableTelemetry --skipApiVersionCheck`,
    { AZURITE_ACCOUNTS: `account:${key}` },
  );
  // In its own process, because a test blocks its thread while it writes to a mount.
  const proxyPort = await host.serve(
    (listened) => `${process.execPath} ${import.meta.dirname}/proxy-main.ts ${listened} ${port}`,
  );
  return {
    url: "azure://account/backups",
    credentials: { AZURE_ACCOUNT_KEY: key, AZURE_ENDPOINT: "blob.test" },
    rejected: { "another account key": { AZURE_ACCOUNT_KEY: newKey() } },
    environment: {
      HTTPS_PROXY: `http://127.0.0.1:${proxyPort}`,
      SSL_CERT_FILE: join(host.folder, "public.crt"),
    },
  };
}
