/** Installs the packages of a manifest with apt or dnf, without starting their services. */
import { mkdir, readFile } from "node:fs/promises";
import { dirname } from "node:path";
import type { NeededPackage } from "#model/contract/protect/standby.ts";
import { listText } from "#model/protect/findings.ts";
import { runToEnd } from "../../platform/exec-file.ts";
import { systemdRun } from "../../platform/systemd/tools.ts";
import { INSTALLERS, type Installer } from "./installers.ts";
import { packageDatabase } from "./package-database.ts";

export type PackagePorts = {
  readonly peerId: string;
  readonly log: string;
  /** Copies the peer's package sources and keys that this node lacks. False if there are none. */
  addRepositories(): Promise<boolean>;
};

const RUN_MS_MAX = 2 * 3_600_000;
const ERROR_LINES = 3;
const PACKAGE_NAME = /^\w[\w+.-]*$/u;
/** With SYSTEMD_OFFLINE, a package's scripts can enable its units, but not start them. */
const UNATTENDED = ["env", "DEBIAN_FRONTEND=noninteractive", "SYSTEMD_OFFLINE=1", "LC_ALL=C.UTF-8"];

function findInstaller(): Installer | undefined {
  const database = packageDatabase();
  return database && INSTALLERS[database.installer];
}

const specsOf = ({ pin }: Installer, packages: readonly NeededPackage[]): string[] =>
  packages.map((one) => (one.role === "pinned" ? pin(one) : one.name));

/** Returns the error, or null. The scope and the log let a transaction finish if the agent stops. */
async function run(
  { command }: Installer,
  { log }: PackagePorts,
  args: readonly string[],
): Promise<string | null> {
  await mkdir(dirname(log), { recursive: true, mode: 0o700 });
  const logged = ["sh", "-c", 'umask 022; exec "$@" >"$0" 2>&1 </dev/null', log];
  const { error, stderr } = await systemdRun.run(
    ["--scope", "--collect", "--quiet", ...logged, ...UNATTENDED, ...command, ...args],
    { timeout: RUN_MS_MAX },
  );
  if (error === null) return null;
  const lines = `${await readFile(log, "utf8").catch(() => "")}${stderr}`.trim().split(/\s*\n\s*/u);
  return `${command[0]} failed (see ${log} on that node): ${lines.slice(-ERROR_LINES).join(" ")}`;
}

async function notOffered(
  { listOffers: [program, ...args], offer }: Installer,
  packages: readonly NeededPackage[],
): Promise<NeededPackage[]> {
  const options = { maxBuffer: 2 ** 24 };
  const { stdout } = await runToEnd(
    program,
    [...args, ...packages.map(({ name }) => name)],
    options,
  );
  const offers = [...stdout.matchAll(offer)];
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
  const installer = findInstaller();
  const required = packages.filter(({ role }) => role !== "extra");
  if (installer === undefined && required.length > 0)
    throw new Error(
      `install ${listText(required.map(({ name }) => name))}: only apt and dnf do that automatically`,
    );
  if (packages.length === 0 || installer === undefined) return [];
  if (!packages.every(({ name }) => PACKAGE_NAME.test(name)))
    throw new Error("the manifest has an invalid package name");
  // One unreachable repository makes the update fail, although the others may suffice.
  let updateError = await run(installer, ports, installer.update);
  let missing = await notOffered(installer, packages);
  if (missing.some((one) => required.includes(one)) && (await ports.addRepositories())) {
    updateError = await run(installer, ports, installer.update);
    missing = await notOffered(installer, packages);
  }
  const lost = missing.filter((one) => required.includes(one));
  if (lost.length > 0) throw new Error(lostText(installer, lost, ports.peerId, updateError));
  const download = (some: readonly NeededPackage[]): Promise<string | null> =>
    run(installer, ports, [
      ...installer.install,
      installer.downloadOnly,
      ...specsOf(installer, some),
    ]);
  const offered = packages.filter((one) => !missing.includes(one));
  if (offered.length > required.length && (await download(offered)) === null) return offered;
  const error = required.length === 0 ? null : await download(required);
  if (error !== null)
    throw new Error(`check that node's package manager and repositories, then retry. ${error}`);
  return required;
}

function lostText(
  installer: Installer,
  lost: readonly NeededPackage[],
  peerId: string,
  updateError: string | null,
): string {
  const first = lost.slice(0, 4);
  const names = first.map(({ name }) => name).join(" ");
  const remedy =
    updateError ??
    (lost.some(({ role }) => role === "pinned")
      ? `Run ${installer.upgrade} ${names} on ${peerId}, or install the same package files on both nodes`
      : "Add a repository that has the missing packages, or install their files");
  return `no repository offers ${listText(specsOf(installer, first))}${lost.length > 4 ? " and others" : ""}. ${remedy}`;
}

export async function installPackages(
  packages: readonly NeededPackage[],
  ports: PackagePorts,
): Promise<void> {
  const installer = findInstaller();
  if (packages.length === 0 || installer === undefined) return;
  const error = await run(installer, ports, [
    ...installer.install,
    ...specsOf(installer, packages),
  ]);
  if (error !== null) throw new Error(error);
}
