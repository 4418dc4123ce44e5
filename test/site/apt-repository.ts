/** An apt repository inside a site, which `control` serves. Its machines have no route to a mirror. */
import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { CACHE, download } from "./packages.ts";
import type { Site } from "./site.ts";

const FOLDER = "/srv/repository";
const SITE_SOURCE = "/etc/apt/sources.list.d/site.list";

/** The host's own sources and proxy are out of reach. */
export const WITHOUT_SOURCES = `rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/* /var/lib/apt/lists/*
  rm -f /usr/sbin/policy-rc.d /etc/apt/apt.conf.d/*packagekit $(grep -rli proxy /etc/apt/apt.conf.d)
  echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/unsafe-io`;
const INDEX = `cd ${FOLDER}; for file in *.deb; do
  dpkg-deb --field $file
  printf 'Filename: %s\\nSize: %s\\nSHA256: %s\\n\\n' $file $(stat -c %s $file) $(sha256sum <$file | cut -c1-64)
done >Packages`;

/** Adds the packages, and those of their dependencies that node1 lacks. */
export async function serveRepository(site: Site, packages: readonly string[]): Promise<void> {
  const status = join(site.lab.folder, "dpkg-status");
  copyFileSync(site.machine("node1").path("/var/lib/dpkg/status"), status);
  const folder = site.machine("control").path(FOLDER);
  mkdirSync(folder, { recursive: true });
  for (const file of await download(
    site,
    packages,
    `-oDir::State::status=${status} -oDir::Cache::pkgcache=`,
  ))
    copyFileSync(join(CACHE, file), join(folder, file.replaceAll("%", "_")));
  await site.on(
    "control",
    `${INDEX}
    systemctl is-active repository || systemd-run --unit=repository python3 -m http.server -d ${FOLDER} 8000
    curl -fsS --retry 30 --retry-connrefused --retry-delay 1 -o /dev/null http://localhost:8000/Packages`,
  );
}

/** No other node is told of the repository. */
export async function offerToPrimary(site: Site, packages: readonly string[]): Promise<void> {
  await serveRepository(site, packages);
  await site.onNodes(WITHOUT_SOURCES);
  await site.on(
    "node1",
    `echo 'deb [trusted=yes] http://10.77.0.10:8000 ./' >${SITE_SOURCE}; apt-get -q update`,
  );
}

export async function installOnPrimary(site: Site, packages: readonly string[]): Promise<void> {
  await offerToPrimary(site, packages);
  await site.on("node1", `apt-get install -yqq --no-install-recommends ${packages.join(" ")}`);
}
