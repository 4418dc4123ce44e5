/** The packages that a node needs to run a machine. */
import { existsSync } from "node:fs";
import { runProgram } from "../../platform/exec-file.ts";

const PROGRAM_FOLDERS = ["/usr/bin", "/usr/sbin", "/bin", "/sbin"];
const INSTALL = { timeout: 30 * 60_000, maxBuffer: 2 ** 26 };

const has = (program: string): boolean =>
  PROGRAM_FOLDERS.some((folder) => existsSync(`${folder}/${program}`));

export function missingPackages(): string[] {
  const packages = {
    "systemd-nspawn": "systemd-container",
    resize2fs: "e2fsprogs",
    conntrack: has("dnf") && !has("apt-get") ? "conntrack-tools" : "conntrack",
  };
  return Object.entries(packages).flatMap(([program, name]) => (has(program) ? [] : name));
}

export function requirePackages(): void {
  const missing = missingPackages();
  if (missing.length > 0)
    throw new Error(`install these packages on this node: ${missing.join(" ")}`);
}

/** They may be installed only as Mirrorfarm's dependencies, which its removal would take along. */
export async function keepNetworkPackages(): Promise<void> {
  if (has("apt-mark")) await runProgram("apt-mark", ["manual", "nftables", "iproute2"]);
  else if (has("dnf"))
    await runProgram("dnf", [
      "-y",
      "mark",
      has("dnf5") ? "user" : "install",
      "nftables",
      "iproute",
    ]);
}

/** A new or replaced node needs nothing else. */
export async function installMissingPackages(): Promise<void> {
  const missing = missingPackages();
  if (missing.length === 0) return;
  const options = { ...INSTALL, env: { ...process.env, DEBIAN_FRONTEND: "noninteractive" } };
  const install = ["install", "-yqq", "--no-install-recommends", "-oDPkg::Lock::Timeout=120"];
  const calls = has("apt-get")
    ? [
        ["apt-get", "update", "-qq"],
        ["apt-get", ...install, ...missing],
      ]
    : [["dnf", "install", "-yq", ...missing]];
  for (const [program = "", ...args] of calls)
    process.stderr.write((await runProgram(program, args, options)).stderr);
  requirePackages();
}
