/** `mirrorfarm server install`: configures, enables and starts the packaged systemd unit. */

import { execFileSync, spawnSync } from "node:child_process";
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod/mini";
import { SERVER_CONTEXT_FILE, SYSTEM_SERVER_STATE } from "#model/contract/local-server.ts";
import { adopt } from "./backup.ts";
import { fileCertificate } from "./certificates.ts";
import { type Flags, serveOptionsOf } from "./options.ts";
import { findPackages } from "./packages.ts";
import { nodeWarning } from "./shared-host.ts";

const UNIT = "mirrorfarm-server.service";
const SETTINGS = "/etc/mirrorfarm/server.conf";
const DROP_IN = `/etc/systemd/system/${UNIT}.d/credentials.conf`;
const PACKAGES = "/var/lib/mirrorfarm-packages";
const START_MS_MAX = 60_000;
/** The service is unprivileged, so systemd passes it copies of these files. */
const FILE_FLAGS = ["tls-cert", "tls-key", "address-settings", "proxy-secret-file"] as const;

const systemctl = (...args: string[]): string =>
  execFileSync("systemctl", ["--quiet", ...args], { encoding: "utf8", timeout: START_MS_MAX });

const canonical = (path: string): string => (existsSync(path) ? realpathSync(path) : resolve(path));

/** Returns the server's startup message. */
export async function installService(flags: Flags): Promise<string> {
  const { version, tls, stateFolder } = serveOptionsOf(flags);
  if (flags.url === undefined) {
    throw new Error("--url is required: give the name or address that nodes and browsers will use");
  }
  if (process.getuid?.() !== 0) throw new Error("installing the service needs root: use sudo");
  if (spawnSync("systemctl", ["cat", UNIT]).status !== 0) {
    throw new Error(
      `${UNIT} not found: install the .deb, .rpm or tarball, or omit "install" to run in the foreground`,
    );
  }
  if (typeof tls === "object") await fileCertificate(tls)();
  const { options, credentials } = serviceSettings(flags);
  process.umask(0o022);
  publishPackages(flags.packages, version);
  if (canonical(stateFolder) !== canonical(SYSTEM_SERVER_STATE)) {
    process.stderr.write(`${adopt(SYSTEM_SERVER_STATE, stateFolder, flags.force ?? false)}\n`);
  }
  const previous = existsSync(SETTINGS) ? readFileSync(SETTINGS, "utf8").split("\n") : [];
  writeLines(SETTINGS, [...previous.filter((line) => !/^(OPTIONS=|$)/.test(line)), options]);
  writeLines(DROP_IN, ["[Service]", ...credentials]);
  systemctl("daemon-reload");
  systemctl("enable", UNIT);
  process.stderr.write(nodeWarning());
  return await restart();
}

function serviceSettings(flags: Flags): { options: string; credentials: string[] } {
  const { state, force, ...saved } = { ...flags, packages: PACKAGES };
  const credentials: string[] = [];
  for (const name of FILE_FLAGS) {
    const file = flags[name];
    if (file === undefined) continue;
    credentials.push(`LoadCredential=${name}:${resolve(file).replaceAll("%", "%%")}`);
    saved[name] = `/run/credentials/${UNIT}/${name}`;
  }
  const args = Object.entries(saved).flatMap(([name, values]) =>
    [values].flat().map((value) => (value === true ? `--${name}` : `--${name}=${value}`)),
  );
  const invalid = args.find((arg) => /[\s"'\\]/.test(arg));
  if (invalid) throw new Error(`cannot save ${invalid}: avoid spaces, quotes and backslashes`);
  return { options: `OPTIONS=${args.join(" ")}`, credentials };
}

function writeLines(file: string, lines: readonly string[]): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `${lines.join("\n")}\n`, { flush: true });
}

/** Without any packages, nodes get a tarball of this machine's installation. */
function publishPackages(source: string | undefined, version: string): void {
  mkdirSync(PACKAGES, { recursive: true });
  const partial = join(PACKAGES, "partial");
  if (source !== undefined) {
    const names = findPackages(source, version);
    if (names.length === 0) {
      throw new Error(
        `--packages ${source} has no .deb, .rpm or tarball of Mirrorfarm ${version}: keep their original names`,
      );
    }
    for (const name of names) {
      copyFileSync(join(source, name), partial);
      chmodSync(partial, 0o644);
      renameSync(partial, join(PACKAGES, name));
    }
  } else if (findPackages(PACKAGES, version).length === 0) {
    const contents = ["-C", "/opt/mirrorfarm", "--exclude=./releases", "."];
    execFileSync("tar", ["-I", "gzip -1", "-cf", partial, ...contents]);
    renameSync(partial, join(PACKAGES, `mirrorfarm-${version}-linux-${process.arch}.tar.gz`));
  }
}

async function restart(): Promise<string> {
  const contextFile = join(SYSTEM_SERVER_STATE, SERVER_CONTEXT_FILE);
  systemctl("stop", UNIT);
  rmSync(contextFile, { force: true });
  systemctl("start", UNIT);
  const deadlineMs = performance.now() + START_MS_MAX;
  while (!existsSync(contextFile)) {
    if (
      performance.now() > deadlineMs ||
      spawnSync("systemctl", ["is-active", UNIT]).status !== 0
    ) {
      const { stdout } = spawnSync("journalctl", ["-u", UNIT, "-n", "8", "-o", "cat"]);
      throw new Error(
        `${stdout}${UNIT} did not start: fix the error above and run this command again`,
      );
    }
    await sleep(200);
  }
  return z.object({ banner: z.string() }).parse(JSON.parse(readFileSync(contextFile, "utf8")))
    .banner;
}
