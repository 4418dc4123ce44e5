/** Installs the applications, the agent and the modules on two new nodes, as an operator would. */

import { installLastRelease } from "../../site/package-upgrade.ts";
import type { SystemdNode } from "../systemd/systemd-node.ts";
import { FARM } from "./farm.ts";
import { fillStore, installStore, STORE } from "./file-store/setup.ts";
import { releasedTemplates } from "./module-file.ts";
import { type SoakSite, viewOf } from "./soak-site.ts";

const FIRST_PRIMARY = "node1";

/** The impact checker counts starts by unit name, which older versions of systemd do not log. */
const LOG_UNIT_NAMES = "echo StatusUnitFormat=name >>/etc/systemd/system.conf";

export async function installApplications(site: SoakSite, node: SystemdNode): Promise<void> {
  await installStore(site, node.name);
  for (const { mountPoint, install, exportDirectories } of site.services) {
    await site.on(
      node.name,
      `mountpoint ${mountPoint}\n${install}\nmkdir ${exportDirectories.join(" ")}`,
    );
  }
  await site.on(node.name, `${LOG_UNIT_NAMES}\n${FARM.install}`);
}

async function createData(site: SoakSite, node: SystemdNode): Promise<void> {
  for (const service of site.services) {
    // Left running: the module takes over an existing server.
    await site.on(node.name, `systemctl start ${service.unit}\n${service.createAccount}`);
    await site.writeNotes(service, node, "first notes");
  }
}

/** Returns the first listing of the file store. */
export async function provision(site: SoakSite, usesLastRelease: boolean): Promise<string[]> {
  for (const address of FARM.clientAddresses)
    await site.on("client", `ip address add ${address}/24 dev eth0`);
  await Promise.all(
    site.nodes.map(async (node) => {
      await installApplications(site, node);
      if (node.name === FIRST_PRIMARY) await createData(site, node);
    }),
  );
  await (usesLastRelease ? installLastRelease(site) : site.installCluster());
  const templates = usesLastRelease ? releasedTemplates : undefined;
  for (const service of site.services) {
    service.revision = await site.installRevision(service, {}, templates);
    await site.until(`${service.name} on both nodes`, (snapshot) =>
      viewOf(snapshot, service).nodes.every(({ report }) => report !== null),
    );
    await site.cli(`module start ${service.name} --data-from ${FIRST_PRIMARY}`);
    await site.until(`${service.name} to answer`, () => service.sql.createTable());
  }
  await site.cli(
    `module create ${FARM.name} --template farm --set services=${FARM.unit} --set ports=80 --set vip=${FARM.address} --start`,
  );
  const listing = await fillStore(site, FIRST_PRIMARY);
  await site.cli(
    `module create ${STORE.name} --template mirror --set services=${STORE.unit} --set directories=${STORE.dataDirectory} --set ports=${STORE.port} --set vip=${STORE.address} --data-from ${FIRST_PRIMARY}`,
  );
  return listing;
}
