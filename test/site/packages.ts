/** Installs Debian packages on a site. Its machines have no route to a mirror, so the host downloads for them. */
import { copyFileSync, existsSync, mkdirSync } from "node:fs";
import { basename, join } from "node:path";
import { must } from "../lab/command.ts";
import { DEFAULT_ROOT, type Site } from "./site.ts";

/** Shared by all runs. apt downloads only the files that are missing. */
export const CACHE = "/var/tmp/mirrorfarm-packages";
const DOWNLOAD_MS_MAX = 240_000;
const APT_INSTALL = "apt-get install -yqq --no-install-recommends";
/** Without sources, apt and PackageKit need not parse the archive's index, which takes seconds. */
const INSTALL_FILES = `rm -f /etc/apt/apt.conf.d/*packagekit
  ${APT_INSTALL} /tmp/packages/*.deb -oDir::Etc::SourceList=/dev/null -oDir::Etc::SourceParts=/dev/null \\
    -oDpkg::Options::=--force-unsafe-io
  rm -r /tmp/packages`;

/** Fetches the index of another root's release, and returns the options with which apt uses it. */
async function sourcesOf(root: string): Promise<string> {
  const lists = join(CACHE, `lists-${basename(root)}`);
  mkdirSync(join(lists, "partial"), { recursive: true });
  const options = `-oDir::Etc::SourceList=${root}/etc/apt/sources.list -oDir::Etc::SourceParts=/dev/null \
    -oDir::Etc::TrustedParts=${root}/etc/apt/trusted.gpg.d -oDir::State::Lists=${lists} \
    -oDir::State::status=${root}/var/lib/dpkg/status -oDir::Cache::pkgcache= -oDir::Cache::srcpkgcache=`;
  const update = `apt-get update -q -oAcquire::Check-Valid-Until=false ${options}`;
  await must("flock", [lists, "sh", "-c", update], { limitMs: DOWNLOAD_MS_MAX });
  return options;
}

/** Returns the file names of the packages, and of the dependencies that the nodes' root lacks. */
export async function download(
  site: Site,
  packages: readonly string[],
  options = "",
): Promise<readonly string[]> {
  const sources = DEFAULT_ROOT === undefined ? "" : await sourcesOf(DEFAULT_ROOT);
  const apt = (archives: string, option: string): Promise<string> => {
    mkdirSync(join(archives, "partial"), { recursive: true });
    const command = `${APT_INSTALL} ${packages.join(" ")} ${option} ${sources} ${options} -oDebug::NoLocking=1 -oDir::Cache::Archives=${archives}`;
    return must("flock", [archives, "sh", "-c", command], { limitMs: DOWNLOAD_MS_MAX });
  };
  // apt does not list the files that are in its cache, so it is given an empty one.
  const list = await apt(join(site.lab.folder, "no-packages"), "--print-uris");
  const files = [...list.matchAll(/^'\S+' (\S+\.deb) /gm)].map(([, file = ""]) => file);
  if (!files.every((file) => existsSync(join(CACHE, file)))) await apt(CACHE, "--download-only");
  return files;
}

export async function installPackages(
  site: Site,
  packages: readonly string[],
  machines = site.nodes.map(({ name }) => name),
): Promise<void> {
  const [first = ""] = machines;
  if ((await site.tryOn(first, `dpkg -s ${packages.join(" ")}`)).code === 0) return;
  const files = await download(site, packages);
  await Promise.all(
    machines.map((name) => {
      const folder = site.machine(name).path("/tmp/packages");
      mkdirSync(folder, { recursive: true });
      for (const file of files) copyFileSync(join(CACHE, file), join(folder, file));
      return site.on(name, INSTALL_FILES);
    }),
  );
}
