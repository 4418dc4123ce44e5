/** A Debian 13 root file system with Wine 10, built once. Debian 12's Wine 8 crashes Node. */
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { must } from "../../lab/command.ts";
import { unpackDebianPackages } from "../../setup/debian-packages.ts";

export const WINE_ROOT: string = process.env["MIRRORFARM_WINE_ROOT"] ?? "/var/tmp/mirrorfarm-wine";
export const WINE_ENVIRONMENT: readonly string[] = [
  "env",
  "-i",
  "PATH=/usr/sbin:/usr/bin",
  "HOME=/root",
  "LANG=C.UTF-8",
  "WINEPREFIX=/wine",
  "WINEDEBUG=-all",
  // Wine would offer to download Mono and Gecko.
  "WINEDLLOVERRIDES=mscoree,mshtml=",
];
const BOOTSTRAP_TIMEOUT_MS = 30 * 60_000;

/** The Debian archive that this machine's apt uses. */
async function debianArchive(): Promise<string> {
  const targets = await must("apt-get", [
    "indextargets",
    "--format",
    "$(REPO_URI)",
    "Label: Debian",
  ]);
  const [archive = ""] = targets.split("\n");
  if (archive === "") throw new Error("apt lists no Debian archive: run apt-get update on Debian");
  return archive;
}

export async function installWine(): Promise<void> {
  if (existsSync(WINE_ROOT)) return;
  mkdirSync(dirname(WINE_ROOT), { recursive: true });
  const tools = mkdtempSync(join(tmpdir(), "debootstrap-"));
  const partial = mkdtempSync(`${WINE_ROOT}.partial-`);
  try {
    await unpackDebianPackages(tools, ["debootstrap"]);
    // In its own mount namespace, so that debootstrap leaves no mount behind.
    const script = `export DEBOOTSTRAP_DIR="$0/usr/share/debootstrap"
      exec nice unshare --mount "$0/usr/sbin/debootstrap" --variant=minbase --include=wine,wine64 trixie "$@"`;
    await must("sh", ["-ec", script, tools, partial, await debianArchive()], {
      limitMs: BOOTSTRAP_TIMEOUT_MS,
    });
    // The first start creates drive C:. It gets an empty network of its own.
    const boot = ["sh", "-ec", "mount -t proc proc /proc; wine wineboot --init; wineserver --wait"];
    const isolated = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child"];
    await must("nice", [...isolated, "chroot", partial, ...WINE_ENVIRONMENT, ...boot], {
      limitMs: BOOTSTRAP_TIMEOUT_MS,
    });
    renameSync(partial, WINE_ROOT);
  } finally {
    rmSync(tools, { recursive: true, force: true });
    rmSync(partial, { recursive: true, force: true });
  }
}
