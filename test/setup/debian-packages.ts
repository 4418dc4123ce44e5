import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "../lab/command.ts";

/** Lets apt read only the suite `$SUITE` of this host's mirror, with package lists of its own. */
const USE_SUITE = `mirror() { apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' | head -n 1; }
  [ -n "$(mirror)" ] || apt-get update
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $(mirror) $SUITE main" >sources.list
  mkdir -p lists/partial
  options="-oDir::Etc::SourceList=$PWD/sources.list -oDir::Etc::SourceParts=- -oDir::State::Lists=$PWD/lists -oDir::Cache=$PWD"
  apt-get $options update`;

/**
 * Unpacks packages below `root`. Installing them would give this host a firewall or an apt hook.
 * `suite` names another Debian release than the host's.
 */
export async function unpackDebianPackages(
  root: string,
  names: readonly string[],
  suite?: string,
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "debian-packages-"));
  const script = `cd "${folder}"
    options=
    ${suite === undefined ? "" : `SUITE=${suite}; ${USE_SUITE}`}
    apt-get $options download "$@" || { apt-get $options update; apt-get $options download "$@"; }
    for deb in *.deb; do dpkg-deb --fsys-tarfile "$deb" | tar -x --keep-directory-symlink -C "$0"; done`;
  await must("sh", ["-ec", script, root, ...names], { limitMs: 120_000 }).finally(() =>
    rmSync(folder, { recursive: true }),
  );
}
