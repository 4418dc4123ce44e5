/** Installs the packages of a manifest with apt, without starting their services. */
import { mkdir, readFile } from "node:fs/promises";
import { dirname } from "node:path";
import type { NeededPackage } from "#model/contract/protect/standby.ts";
import { listText } from "#model/protect/findings.ts";
import { runProgram } from "../../platform/exec-file.ts";
import { systemdRun } from "../../platform/systemd/tools.ts";
import { hasApt } from "../inspection/debian-packages.ts";

export type PackagePorts = {
  readonly peerId: string;
  readonly log: string;
  /** Copies the peer's package sources and keys that this node lacks. False if there are none. */
  addRepositories(): Promise<boolean>;
};

const APT_MS_MAX = 2 * 3_600_000;
const ERROR_LINES = 3;
const PACKAGE_NAME = /^[a-z0-9][a-z0-9+.-]+$/u;
/** With SYSTEMD_OFFLINE, a package's scripts can enable its units, but not start them. */
const APT = [
  ...[
    "env",
    "DEBIAN_FRONTEND=noninteractive",
    "SYSTEMD_OFFLINE=1",
    "LC_ALL=C.UTF-8",
    "apt-get",
    "-qy",
  ],
  ...["-oDPkg::Lock::Timeout=600", "-oDpkg::Options::=--force-confold", "-oDpkg::Use-Pty=0"],
];
const INSTALL = ["install", "--no-install-recommends", "--no-remove"];

const specOf = ({ name, version, role }: NeededPackage): string =>
  role === "pinned" ? `${name}=${version}` : name;

/** Returns the error, or null. The scope and the log let dpkg finish if the agent stops. */
async function apt({ log }: PackagePorts, args: readonly string[]): Promise<string | null> {
  await mkdir(dirname(log), { recursive: true, mode: 0o700 });
  const logged = ["sh", "-c", 'umask 022; exec "$@" >"$0" 2>&1 </dev/null', log, ...APT, ...args];
  const { error, stderr } = await systemdRun.run(["--scope", "--collect", "--quiet", ...logged], {
    timeout: APT_MS_MAX,
  });
  if (error === null) return null;
  const lines = `${await readFile(log, "utf8").catch(() => "")}${stderr}`.trim().split(/\s*\n\s*/u);
  return `apt-get failed: ${lines.slice(-ERROR_LINES).join(" ")} (see ${log} on that node)`;
}

async function notOffered(packages: readonly NeededPackage[]): Promise<NeededPackage[]> {
  const options = { timeout: 120_000, maxBuffer: 2 ** 24 };
  const { stdout } = await runProgram(
    "apt-cache",
    ["madison", ...packages.map(({ name }) => name)],
    options,
  );
  const offers = [...stdout.matchAll(/^\s*(\S+) \|\s*(\S+) \|.* Packages$/gmu)];
  return packages.filter(
    (one) =>
      !offers.some(
        ([, name, version]) =>
          name === one.name && (one.role !== "pinned" || version === one.version),
      ),
  );
}

/** Returns the packages that can be installed now. An extra that no repository offers is left out. */
export async function downloadPackages(
  packages: readonly NeededPackage[],
  ports: PackagePorts,
): Promise<NeededPackage[]> {
  const required = packages.filter(({ role }) => role !== "extra");
  if (!hasApt() && required.length > 0)
    throw new Error(
      `install ${listText(required.map(({ name }) => name))}: only apt does that automatically`,
    );
  if (packages.length === 0 || !hasApt()) return [];
  if (!packages.every(({ name }) => PACKAGE_NAME.test(name)))
    throw new Error("the manifest has an invalid package name");
  // One unreachable repository makes the update fail, although the others may suffice.
  let updateError = await apt(ports, ["update", "--error-on=any"]);
  let missing = await notOffered(packages);
  if (missing.some((one) => required.includes(one)) && (await ports.addRepositories())) {
    updateError = await apt(ports, ["update", "--error-on=any"]);
    missing = await notOffered(packages);
  }
  const lost = missing.filter((one) => required.includes(one));
  if (lost.length > 0) throw new Error(lostText(lost, ports.peerId, updateError));
  const download = (some: readonly NeededPackage[]): Promise<string | null> =>
    apt(ports, [...INSTALL, "--download-only", ...some.map(specOf)]);
  const offered = packages.filter((one) => !missing.includes(one));
  if (offered.length > required.length && (await download(offered)) === null) return offered;
  const error = required.length === 0 ? null : await download(required);
  if (error !== null) throw new Error(error);
  return required;
}

function lostText(
  lost: readonly NeededPackage[],
  peerId: string,
  updateError: string | null,
): string {
  const names = lost
    .slice(0, 4)
    .map(({ name }) => name)
    .join(" ");
  const remedy =
    updateError ??
    `Run apt-get update && apt-get install --only-upgrade ${names} on ${peerId}, or install the same package files on both nodes`;
  return `no repository offers ${listText(lost.slice(0, 4).map(specOf))}${lost.length > 4 ? " and others" : ""}. ${remedy}`;
}

export async function installPackages(
  packages: readonly NeededPackage[],
  ports: PackagePorts,
): Promise<void> {
  const error =
    packages.length === 0 ? null : await apt(ports, [...INSTALL, ...packages.map(specOf)]);
  if (error !== null) throw new Error(error);
}
