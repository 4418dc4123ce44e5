/** Four stacks on one node: `protect --machine`, an update over SSH, and a power cut, with no other command of ours. */
// @module-tag extra
import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { NODE_OPTION } from "#model/machine/ssh-gate.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import { must, waitFor } from "../../../lab/command.ts";
import { serveRepository } from "../../../site/apt-repository.ts";
import { CACHE, installPackages } from "../../../site/packages.ts";
import { eventually, useSite } from "../../../site/use-site.ts";
import { debianRoot } from "../../platforms/debian-root.ts";
import { PM2, STACKS } from "./stacks.ts";
import { APT_SOURCE, TOOLS } from "./test-machine.ts";

const STEP_MS_MAX = 900_000;
const ANSWER_MS_MAX = 120_000;
const [NODE, VIP] = ["10.77.0.11", "10.77.0.50"];
const INSTALL = "DEBIAN_FRONTEND=noninteractive apt-get install -yqq --no-install-recommends";
const stacks = Object.values(STACKS);
const packages = ["openssh-server", "sudo", ...stacks.flatMap((stack) => stack.packages)];

// Docker's overlay storage cannot live on the node's root, which is an overlay itself.
const site = useSite({
  root: await debianRoot(12, "minimal"),
  disks: ["/var/lib/docker"],
  diskMiB: 8192,
  commandMsMax: STEP_MS_MAX,
});
const records: string[] = [];

const asClient = (address: string, script: string) =>
  site.on("client", `set -o pipefail; ADDRESS=${address} RECORD=${records.length}; ${script}`);
/** Accepts only the host key that the node had. */
const overSsh = (address: string, script: string, options = "-o StrictHostKeyChecking=yes") =>
  site.on(
    "control",
    `ssh -i key -o UserKnownHostsFile=hosts -o HostKeyAlias=server ${options} root@${address} ${shellWord(`set -e; ${script}`)}`,
  );

/** Runs ssh or scp with bob's key, and returns the exit code. */
const asBob = async (program: string, words: string): Promise<number | null> => {
  const options = "-i bob -o BatchMode=yes -o UserKnownHostsFile=hosts -o HostKeyAlias=server";
  return (await site.tryOn("control", `${program} ${options} ${words}`)).code;
};
const bobOnNode = (command: string) => asBob("ssh", `${NODE_OPTION} bob@${NODE} ${command}`);

const awaitUpdate = (check: string) =>
  waitFor(check, () => asClient(VIP, check), ANSWER_MS_MAX, 500);

async function checkRecords(address: string): Promise<void> {
  for (const { read, write } of stacks) {
    const found = await waitFor(read, () => asClient(address, read), ANSWER_MS_MAX, 500);
    expect(found.split("\n")).toEqual(expect.arrayContaining(records));
    await asClient(address, write);
  }
  records.push(String(records.length));
}

beforeAll(async () => {
  const updates = stacks.map(({ newPackage }) => newPackage);
  await serveRepository(site, [...packages, ...updates, ...TOOLS, "rsync"]);
  await installPackages(site, ["openssh-client"], ["control"]);
  await site.onNodes(`${APT_SOURCE}; rm -f /usr/sbin/policy-rc.d`);
  await site.on("node1", `${INSTALL} ${packages.join(" ")}`);
  const pm2 = join(CACHE, PM2);
  if (!existsSync(join(pm2, "bin/pm2")))
    await must("npm", ["install", "--global", "--ignore-scripts", `--prefix=${pm2}`, PM2], {
      limitMs: STEP_MS_MAX,
    });
  const copy = { recursive: true, verbatimSymlinks: true };
  cpSync(join(pm2, "lib"), site.machine("node1").path("/usr/local/lib"), copy);
  const key = await site.on("control", "ssh-keygen -q -N '' -f key; cat key.pub");
  await site.on("node1", `mkdir -p /root/.ssh; echo '${key}' >/root/.ssh/authorized_keys`);
  const bob = await site.on("control", "ssh-keygen -q -N '' -f bob; cat bob.pub");
  await site.on(
    "node1",
    `useradd -m bob; install -d -o bob ~bob/.ssh; echo '${bob}' >~bob/.ssh/authorized_keys
    echo 'bob ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/bob
    printf 'Match LocalPort 2222\\n  X11Forwarding no\\n' >>/etc/ssh/sshd_config`,
  );
  for (const { install } of stacks)
    await overSsh(NODE, install, "-o StrictHostKeyChecking=accept-new");
  for (const { write } of stacks)
    await waitFor(write, () => asClient(NODE, write), ANSWER_MS_MAX, 500);
  records.push("0");
}, 2 * STEP_MS_MAX);

test("protect --machine keeps every record", { timeout: STEP_MS_MAX }, async () => {
  const { code, stdout, stderr } = await site.tryCli(
    `protect --machine --node node1 --name shop --vip ${VIP} --size 3G --yes`,
  );
  if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(stdout, stderr);
  expect([code, stdout + stderr]).toEqual([
    0,
    expect.stringContaining("In a rehearsal on node2, shop started"),
  ]);
  await checkRecords(VIP);
});

test("the old address refuses uploads and commands, and still admits the operator", async () => {
  expect(await asBob("scp", `bob.pub bob@${NODE}:upload`)).not.toBe(0);
  expect(await asBob("ssh", `bob@${NODE} touch upload`)).toBe(1);
  expect(await bobOnNode("test ! -e upload")).toBe(0);
  expect(await asBob("ssh", `-tt bob@${NODE} <<<'sudo mirrorfarm shell shop -- true; exit'`)).toBe(
    0,
  );
});

test("an update with a new package works over SSH", { timeout: STEP_MS_MAX }, async () => {
  for (const { newPackage, update, isUpdated } of stacks) {
    await overSsh(VIP, `${INSTALL} ${newPackage}\n${update}`);
    await awaitUpdate(isUpdated);
  }
  // As on one VM, the updates are durable once they are flushed.
  await overSsh(VIP, "sync -f /");
  await checkRecords(VIP);
});

test("after a power cut, the empty node serves the updates and every record", async () => {
  await site.powerOff("node1");
  await checkRecords(VIP);
  for (const { isUpdated } of stacks) await awaitUpdate(isUpdated);
  expect(await overSsh(VIP, "hostname; systemctl is-system-running --wait")).toBe("node1\nrunning");
});

test("access that is revoked on the other node ends on the original one", async () => {
  await overSsh(VIP, "rm /etc/sudoers.d/bob");
  await site.boot("node1");
  const exitCodes: (number | null)[] = [];
  await eventually(async () => {
    exitCodes.push(await bobOnNode("sudo -n true"));
    return exitCodes.at(-1);
  }).toBe(1);
  expect(exitCodes).not.toContain(0);
  // The first login after a change already meets it.
  await overSsh(VIP, "echo 'bob ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/bob");
  expect(await bobOnNode("sudo -n true")).toBe(0);
  await overSsh(VIP, "rm /etc/sudoers.d/bob");
  expect(await bobOnNode("sudo -n true")).toBe(1);
  await overSsh(VIP, "echo 'DenyUsers bob' >/etc/ssh/sshd_config.d/deny.conf");
  expect(await bobOnNode("true")).not.toBe(0);
  await overSsh(VIP, "rm /etc/ssh/sshd_config.d/deny.conf");
  await eventually(() => bobOnNode("true")).toBe(0);
  const session = bobOnNode("'touch open; sleep 600'");
  await eventually(() => bobOnNode("test -e open")).toBe(0);
  await overSsh(VIP, "userdel bob");
  expect(await session).toBe(255);
  expect(await bobOnNode("true")).toBe(255);
  await site.cli("module stop shop");
  expect(await overSsh(NODE, "systemctl is-active mirrorfarm", NODE_OPTION)).toBe("active");
});
