/** Takes each module template through routine events, and checks their effect on an outside client. */
// @module-tag part
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test } from "vitest";
import { longUnless, shortOrLong } from "#model/testing/length.ts";
import { waitFor } from "../../../lab/command.ts";
import type { Site } from "../../../site/site.ts";
import { eventually } from "../../../site/use-site.ts";
import type { Application } from "./applications.ts";
import { OutsideClient } from "./outside-client.ts";
import { idleConnection, ROUTINES, type Routine } from "./routines.ts";
import { createCommand, request, TEMPLATES, useApplication } from "./use-application.ts";

/** How long a slow start and an overload last. */
const FAULT_SECONDS = shortOrLong(15, 45);
const PATCH_MS_MAX = 280_000;
const UPGRADE = "apt-get update; apt-get upgrade -y -o Dpkg::Options::=--force-confold";

type Fixture = Routine & {
  readonly template: string;
  readonly site: Site;
  readonly application: Application;
  readonly client: OutsideClient;
  readonly unit: string;
  readonly isMirror: boolean;
};

/** Returns the node that serves the client, then the other one. */
async function roles({ site, application, isMirror }: Fixture): Promise<readonly [string, string]> {
  const { witness } = await site.waitForHealth("app", "Protected");
  const serving = isMirror ? witness?.primary : await request(site, application.read);
  return serving === "node1" ? ["node1", "node2"] : ["node2", "node1"];
}

const invocationId = ({ site, unit }: Fixture, node: string): Promise<string> =>
  site.on(node, `systemctl show -P InvocationID ${unit}`);

const countStopScripts = ({ site }: Fixture, node: string): number =>
  site.journal(node).match(/ stop_(prim|both)\b/g)?.length ?? 0;

/** Publishes a package upgrade on both nodes, and returns its version on each. */
const publish = ({ site, upgrade }: Fixture): Promise<string[]> =>
  site.onNodes(`bash /srv/publish-upgrade.sh ${upgrade}`);

const versions = ({ site }: Fixture, name: string): Promise<string[]> =>
  site.onNodes(
    `dpkg-query --show --showformat '\${Version}' ${name}; dpkg --audit ${name} | grep -i half || true`,
  );

const executablePath = ({ site, unit }: Fixture, node: string): Promise<string> =>
  site.on(node, `readlink /proc/$(systemctl show -P MainPID ${unit})/exe`);

/** The process runs, but its port opens late. */
async function slowStart(fixture: Fixture): Promise<void> {
  const { site, client, template, application, port } = fixture;
  const before = await invocationId(fixture, "node1");
  const ports = [...new Set([`${port}`, application.values["ports"] ?? `${port}`])];
  const rule = `type filter hook input priority 0; tcp dport { ${ports} } reject with tcp reset`;
  await site.onNodes(`nft 'table inet slow { chain input { ${rule}; }; }'`);
  const created = site.tryCli(createCommand(template, application));
  await eventually(async () => ["", before].includes(await invocationId(fixture, "node1"))).toBe(
    false,
  );
  const started = await invocationId(fixture, "node1");
  await sleep(FAULT_SECONDS * 1_000);
  expect((await site.module("app").view()).health).not.toBe("Protected");
  await site.onNodes("nft delete table inet slow");
  expect(await created).toMatchObject({ code: 0 });
  await client.verify();
  expect(await invocationId(fixture, "node1")).toBe(started);
}

async function overload(fixture: Fixture): Promise<void> {
  const { site, client, connections, port, occupy = idleConnection(port) } = fixture;
  const [serving] = await roles(fixture);
  const before = await invocationId(fixture, serving);
  // A connection that is refused tries again, so that a slot which a checker frees is taken too.
  const script = `for n in $(seq ${connections}); do
      (until (${occupy}) || ((SECONDS > 3)); do sleep 0.5; done) & sleep 0.02
    done; wait`;
  const load = request(site, script, `${FAULT_SECONDS}`, 2 * FAULT_SECONDS);
  if (fixture.refusesWhenFull)
    await eventually(() => request(site, fixture.application.read)).toBeNull();
  await load;
  await client.verify();
  expect(await invocationId(fixture, serving)).toBe(before);
}

async function brokenConfiguration(fixture: Fixture): Promise<void> {
  const {
    site,
    client,
    misconfigure: [damage, repair],
  } = fixture;
  const [serving, other] = await roles(fixture);
  const node = fixture.sharesConfiguration ? serving : other;
  const interruptions = await client.interruptions(async () => {
    await site.on(node, `${damage}; sync -f /etc`);
    await site.waitForHealth("app", "Unprotected");
    const doctor = await site.tryCli("doctor app");
    await site.on(node, repair);
    expect(doctor.stdout).toContain("typo");
    expect(doctor.code).not.toBe(0);
  });
  expect(interruptions).toBe(0);
}

async function packageUpgrade(fixture: Fixture): Promise<void> {
  const { site, client } = fixture;
  const published = await publish(fixture);
  const [serving, other] = await roles(fixture);
  const stops = countStopScripts(fixture, serving);
  expect(await client.interruptions(() => site.on(other, UPGRADE).then(() => roles(fixture)))).toBe(
    0,
  );
  if (fixture.isMirror) {
    const start = `systemctl start ${fixture.unit}; systemctl show -P ActiveState ${fixture.unit}`;
    expect(await site.on(other, start)).toBe("inactive");
  }
  await client.interruptions(() => site.on(serving, UPGRADE));
  expect(await versions(fixture, fixture.upgrade)).toEqual(published);
  if (!fixture.keepsRunning)
    await eventually(() => executablePath(fixture, serving)).not.toContain("(deleted)");
  expect(countStopScripts(fixture, serving)).toBe(stops);
}

async function deliberateRestarts(fixture: Fixture): Promise<void> {
  const { site, client, unit } = fixture;
  const [serving] = await roles(fixture);
  const stops = countStopScripts(fixture, serving);
  // One more than `maxloop` allows.
  for (let count = 0; count < 4; count += 1) {
    await site.on(serving, `systemctl restart ${unit}`);
    await site.waitForHealth("app", "Protected");
    await client.verify();
  }
  expect(countStopScripts(fixture, serving)).toBe(stops);
  await site.on(serving, `systemctl stop ${unit}`);
  await eventually(() => countStopScripts(fixture, serving)).toBeGreaterThan(stops);
  await client.verify();
}

async function failedPatch(fixture: Fixture): Promise<void> {
  const { site, client } = fixture;
  await publish(fixture);
  await site.onNodes(
    `echo 'DPkg::Pre-Invoke { "echo no space left; false"; };' >/etc/apt/apt.conf.d/99fail`,
  );
  await roles(fixture);
  const interruptions = await client.interruptions(async () => {
    const result = await site.tryCli("patch");
    await site.onNodes("rm /etc/apt/apt.conf.d/99fail");
    expect(result).toMatchObject({ code: 1, stdout: expect.stringContaining("no space left") });
  });
  expect(interruptions).toBe(0);
}

/** One node needs a reboot, and the other has an older Mirrorfarm than the control plane. */
async function patch(fixture: Fixture): Promise<void> {
  const { site, client, isMirror } = fixture;
  const published = await publish(fixture);
  const release = await versions(fixture, "mirrorfarm");
  const [serving, other] = await roles(fixture);
  const { bootId } = site.machine(other);
  await site.on(other, "touch /run/reboot-required");
  await site.on(
    serving,
    "sed -i '/^Package: mirrorfarm$/,/^$/s/^Version: .*/&~old/' /var/lib/dpkg/status",
  );
  const interruptions = await client.interruptions(async () => {
    const { id } = JSON.parse(await site.cli("--json patch --no-wait"));
    // A test machine has no firmware that would boot it again.
    await waitFor("the reboot", () => site.machine(other).initPid === null, PATCH_MS_MAX, 250);
    await site.boot(other);
    await site.cli(`job ${id} --wait`);
  });
  expect(interruptions).toBeLessThanOrEqual(isMirror ? 1 : 0);
  expect(await versions(fixture, fixture.upgrade)).toEqual(published);
  expect(await versions(fixture, "mirrorfarm")).toEqual(release);
  expect(site.machine(other).bootId).not.toBe(bootId);
  expect(await executablePath(fixture, other)).not.toContain("(deleted)");
  expect(await site.cli("patch")).toContain("All nodes are up to date");
}

/** The client does what a load balancer does: it connects to each node whose probe says ready. */
async function withoutVip(fixture: Fixture): Promise<void> {
  const { site, client, template, application, units, isMirror } = fixture;
  const [serving] = await roles(fixture);
  await site.cli("module uninstall app --yes --confirm app");
  for (const unit of units)
    await site.on(serving, `systemctl start ${unit}; systemctl is-active ${unit}`);
  await site.cli(createCommand(template, application, { vip: "" }, serving));
  await site.waitForHealth("app", "Protected");
  const ready: string[] = [];
  for (const address of site.nodes.map(({ name }) => site.lab.network.address(name))) {
    const probe = `curl --noproxy '*' -fs http://${address}:9010/var/modules/app/ready.txt`;
    if ((await request(site, probe)) !== null) ready.push(address);
  }
  expect(ready).toHaveLength(isMirror ? 1 : 2);
  for (const address of ready) await client.verify(address);
}

async function purge(fixture: Fixture): Promise<void> {
  const { site, client, units } = fixture;
  const [serving, other] = await roles(fixture);
  for (const node of [other, serving]) await site.on(node, "apt-get purge -y mirrorfarm");
  for (const unit of units) await site.on(serving, `systemctl start ${unit}`);
  await client.verify(site.lab.network.address(serving));
  expect(
    await site.on(serving, "nft list tables; ls /etc/systemd/system/*.d/ || true"),
  ).not.toContain("mirrorfarm");
  const start = `systemctl start ${fixture.unit}; systemctl is-active ${fixture.unit} || true`;
  if (fixture.isMirror) expect(await site.on(other, start)).not.toBe("active");
}

/** In sequence: the first one creates the module. */
const EVENTS = Object.entries({
  "a slow start is not interrupted": slowStart,
  "an overloaded application keeps running": overload,
  "a broken configuration is found before the next start": brokenConfiguration,
  "its package can be upgraded on each node": packageUpgrade,
  "systemctl restart triggers no recovery, but a stopped unit does": deliberateRestarts,
  "a patch that fails leaves the service up": failedPatch,
  "a patch interrupts a mirror at most once, and does not interrupt a farm": patch,
  "after an uninstall the application starts as a plain service, and can be protected without a vip":
    withoutVip,
  "after a purge the application serves its data as a plain service": purge,
});
/**
 * How many events a release run has: all for one mirror and one farm, up to the replicated configuration
 * for MariaDB, and the start of a guest, whose forwarded port opens early.
 */
const RELEASE_EVENTS: Readonly<Record<string, number>> = {
  postgresql: EVENTS.length,
  nginx: EVENTS.length,
  mariadb: 3,
  qemu: 1,
};

describe.each(TEMPLATES)("the %s module", (template) => {
  const { site, application } = useApplication(template);
  const routine = ROUTINES[template]?.(application);
  if (routine === undefined) throw new Error(`no routine for the module ${template}`);
  const fixture: Fixture = {
    ...routine,
    template,
    site,
    application,
    client: new OutsideClient(site, application),
    unit: routine.units.at(-1) ?? "",
    isMirror: application.write !== undefined,
  };
  beforeAll(async () => {
    const script = readFileSync(join(import.meta.dirname, "publish-upgrade.sh"));
    for (const { name } of site.nodes) site.write(name, "/srv/publish-upgrade.sh", script);
    await site.onNodes(routine.prepare ?? "");
  });

  const { invalidValues } = application;
  if (invalidValues) {
    test("a wrong value is refused while the application keeps running", async () => {
      const { stderr } = await site.tryCli(
        createCommand(template, application, invalidValues.values),
      );
      expect(stderr).toContain(invalidValues.error);
      expect(await site.on("node1", `systemctl is-active ${fixture.unit}`)).toBe("active");
    });
  }
  for (const [at, [title, event]] of EVENTS.entries())
    test(title, longUnless(at < (RELEASE_EVENTS[template] ?? 0)), () => event(fixture));
});
