/** What the operator does. Each action starts from Protected and removes any fault it caused. */
import type { Prng } from "../sim/prng.ts";
import type { SystemdNode } from "../systemd/systemd-node.ts";
import { awaitProtected, awaitService, checkDisks, checkNotProtected } from "./invariants.ts";
import type { Service, Site } from "./site.ts";
import { Violation } from "./violation.ts";

type Step = {
  readonly site: Site;
  readonly service: Service;
  readonly primary: SystemdNode;
  readonly secondary: SystemdNode;
  readonly random: Prng;
};

/** How long the service runs on one node while the other lacks its disk. */
const COMMITS_WITHOUT_DISK = 50;

async function stop({ site, service }: Step): Promise<void> {
  await site.cli(`module stop ${service.name}`);
  checkDisks(site, service);
  await checkNotProtected(site, service, "it was stopped");
  const node = site.nodes.find((one) => one.isRunning(service.processName));
  if (node !== undefined)
    throw new Violation("wrong result", `${service.name} still runs on ${node.name} after stop`);
}

/** A command that may report success only once the service is up. */
async function bringUp({ site, service }: Step, command: string): Promise<void> {
  await site.cli(`module ${command} ${service.name}`);
  if (await service.sql.verify()) return;
  throw new Violation(
    "wrong result",
    `${command} succeeded, but ${service.name} does not answer (${service.sql.lastError})`,
  );
}

async function stopAndStart(step: Step): Promise<void> {
  await stop(step);
  await bringUp(step, "start");
}

async function stopOneNode({ site, service, primary, secondary, random }: Step): Promise<void> {
  const { name } = random.pick([primary, secondary]);
  await site.cli(`module stop ${service.name} --node ${name}`);
  await awaitService(site, service);
  await checkNotProtected(site, service, `it was stopped on ${name}`);
  await site.cli(`module start ${service.name} --node ${name}`);
}

/** The primary alone loses power in the failover check after every step. */
async function powerCut({ site, primary, secondary, random }: Step): Promise<void> {
  const nodes = random.pick([[secondary], [primary, secondary], [secondary, primary]]);
  await Promise.all(nodes.map((node) => site.cutPower(node)));
  for (const node of nodes) await site.boot(node);
}

async function newVersion(step: Step): Promise<void> {
  const { site, service, primary, secondary, random } = step;
  const revision = await site.install(service);
  // A reboot must not apply the pending version.
  await site.reboot(random.pick([primary, secondary]));
  await awaitProtected(site);
  await bringUp(step, "restart");
  service.revision = revision;
}

async function rollback(step: Step): Promise<void> {
  const { site, service } = step;
  const previous = service.revision;
  service.revision = await site.install(service);
  await bringUp(step, "restart");
  await awaitProtected(site);
  await bringUp(step, "rollback");
  service.revision = previous;
}

async function reloadAgents({ site, primary, secondary }: Step): Promise<void> {
  for (const node of [secondary, primary]) {
    const before = (await site.cluster.snapshot()).nodes.find(({ id }) => id === node.name);
    await site.shell(node, "systemctl reload mirrorfarm");
    await site.until(`a new agent on ${node.name}`, ({ nodes }) =>
      nodes.every(({ instanceId }) => instanceId !== before?.instanceId),
    );
    await awaitProtected(site);
  }
}

async function reattachDisk({ site, service }: Step, node: SystemdNode): Promise<void> {
  const file = await site.shell(node, `find ${service.mountPoint} -type f -print -quit`);
  if (file !== "") {
    throw new Violation("data safety", `${file} was written to ${node.name}'s root disk`);
  }
  node.detachedDisks.clear();
  await site.reboot(node);
}

async function missingDisk(step: Step): Promise<void> {
  const { site, service, primary, secondary, random } = step;
  const node = random.pick([primary, secondary]);
  node.detachedDisks.add(service.mountPoint);
  await site.reboot(node);
  await awaitService(site, service);
  const target = service.sql.commits + COMMITS_WITHOUT_DISK;
  await site.until(`commits to ${service.name}`, async () => {
    await checkNotProtected(site, service, `${node.name} has no disk at ${service.mountPoint}`);
    return service.sql.commits >= target;
  });
  await reattachDisk(step, node);
}

/** The node without its disk is still the recorded primary, and may have the only complete copy. */
async function missingDiskWhileStopped(step: Step): Promise<void> {
  const { site, service, primary, secondary } = step;
  await stop(step);
  primary.detachedDisks.add(service.mountPoint);
  await site.reboot(primary);
  await site.tryCli(`module start ${service.name}`);
  await site.until(`${service.name} to answer, or to be Down because of the disk`, async () => {
    await checkNotProtected(site, service, `${primary.name} has no disk at ${service.mountPoint}`);
    const { health, why, witness } = await site.view(service);
    if (witness?.inSync.includes(secondary.name)) return await service.sql.verify();
    return health === "Down" && why.includes(service.mountPoint);
  });
  await reattachDisk(step, primary);
}

async function editPrimary(step: Step): Promise<void> {
  await stop(step);
  await step.site.writeNotes(step.service, step.primary, `edit ${step.random.int(1000, 9999)}`);
  await bringUp(step, "start");
}

async function editSecondary(step: Step): Promise<void> {
  const { site, service, secondary, random } = step;
  // The operator's notes, and the files of user tables in MariaDB and PostgreSQL.
  const files = `find ${service.dataDirectory} -type f \\( -name notes.txt -o -name commits.ibd -o -name '16???' \\)`;
  const edit = random.pick([
    'rm "$file"',
    'truncate --size=0 "$file"',
    // Size and modification time stay the same.
    'touch -r "$file" /tmp/time; shred --exact -n 0 --zero "$file"; touch -r /tmp/time "$file"',
  ]);
  await stop(step);
  await site.shell(secondary, `for file in $(${files}); do ${edit}; done`);
  await bringUp(step, "start");
}

async function brokenStartScript(step: Step): Promise<void> {
  const { site, service, random } = step;
  const script = random.pick([`sytemctl start ${service.unit}`, "systemctl start misspelled"]);
  await site.install(service, { start_prim: script });
  const { code } = await site.tryCli(`module restart ${service.name}`);
  if (!(await service.sql.verify())) await checkNotProtected(site, service, "start_prim failed");
  if (code === 0) throw new Violation("wrong result", "restart succeeded with a broken start_prim");
  await site.cli(`module rollback ${service.name}`);
}

async function brokenStopScript(step: Step): Promise<void> {
  const { site, service, random } = step;
  const previous = service.revision;
  service.revision = await site.install(service, { stop_prim: `exit ${random.int(0, 1)}` });
  await bringUp(step, "restart");
  await awaitProtected(site);
  await bringUp(step, "switch");
  await awaitProtected(site);
  await bringUp(step, "rollback");
  service.revision = previous;
}

/** systemd starts the database on the secondary's bare disk, as after a package installation. */
async function unitEnabledAtBoot({ site, service, secondary }: Step): Promise<void> {
  await site.shell(secondary, `systemctl enable ${service.unit}`);
  service.isStrayExpected = true;
  await site.reboot(secondary);
  await site.shell(secondary, `systemctl disable ${service.unit}; sync --file-system /srv`);
}

export type Action = { readonly name: string; readonly run: (step: Step) => Promise<void> };

export const ACTIONS: readonly Action[] = [
  { name: "stop-start", run: stopAndStart },
  { name: "stop-one-node", run: stopOneNode },
  { name: "switch", run: (step) => bringUp(step, "switch") },
  { name: "reboot", run: ({ site, primary }) => site.reboot(primary) },
  { name: "power-cut", run: powerCut },
  { name: "new-version", run: newVersion },
  { name: "rollback", run: rollback },
  { name: "reload", run: reloadAgents },
  { name: "missing-disk", run: missingDisk },
  { name: "missing-disk-stopped", run: missingDiskWhileStopped },
  { name: "edit-primary", run: editPrimary },
  { name: "edit-secondary", run: editSecondary },
  { name: "broken-start", run: brokenStartScript },
  { name: "broken-stop", run: brokenStopScript },
  { name: "enabled-at-boot", run: unitEnabledAtBoot },
];
