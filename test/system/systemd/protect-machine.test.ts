// @module-tag extra
/** `protect --machine`, while a client writes throughout. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { serveRepository, WITHOUT_SOURCES } from "../../site/apt-repository.ts";
import { Guide } from "../../site/guide.ts";
import { eventually, useSite } from "../../site/use-site.ts";
import { debianRoot } from "../platforms/debian-root.ts";

const PROTECT = "protect --machine --node node1 --name shop --vip 10.77.0.50 --size 800M --yes";
const RECORD = "/var/lib/mirrorfarm/machine/adoption.json";
const IMAGES = "ls -A /srv/machines/shop 2>/dev/null | grep root.img || true";
const RESTRICT =
  "mount -o remount,bind,noexec,nosuid,nodev /data; mount -o remount,noexec /dev/shm";
const SET_UP = `apt-get install -yqq --no-install-recommends cron nginx-light e2fsprogs
  mkdir -p /data/shop/folder; cd /data/shop
  echo old | tee gone folder/file stamped >/dev/null; touch -d 2020-01-01 stamped
  mkdir /root/private; echo untouched >/root/private/file; ln -s /root/private link
  printf '[Socket]\\nListenStream=7000\\nAccept=yes\\n[Install]\\nWantedBy=sockets.target\\n' >/etc/systemd/system/orders.socket
  printf '[Service]\\nStandardInput=socket\\nExecStart=/bin/sh /data/shop/order.sh\\n' >/etc/systemd/system/orders@.service
  echo 'read n && echo $n >>/data/shop/orders && sync /data/shop/orders && echo ok' >order.sh
  touch orders; chattr +a orders; chattr +i order.sh; ${RESTRICT}
  mkdir -p /boot; echo kernel >/boot/vmlinuz
  systemctl enable --now orders.socket; systemctl start worker nginx cron; sync`;
/** On the node, its stop changes a file's content, but neither its size nor its mtime. */
const WORKER = [
  "ExecStart=/bin/sleep infinity",
  `ExecStop=/bin/sh -c '[ -e /run/node ] || { head -c 3 /proc/sys/kernel/random/uuid | tee /data/shop/expected 1<>/data/shop/stamped; touch -d 2020-01-01 /data/shop/stamped; }'`,
];
/** In the machine, it changes files, waits for some orders, and fails. */
const PICKY = `[ -e /run/node ] || exit 0
  echo no dongle found
  cd /data/shop; rm -r gone folder link; mkdir link; echo inside | tee folder link/file >/dev/null
  echo '10.0.0.9 added' >>/etc/hosts
  rm /boot/vmlinuz /opt/mirrorfarm/README.md; echo broken >/etc/hostname
  before=$(wc -l <orders); until [ "$(wc -l <orders)" -gt $((before + 3)) ]; do sleep 0.2; done; exit 1`;

const site = useSite({
  controlPlane: "lambda",
  root: await debianRoot(12, "minimal"),
  disks: ["/data"],
  diskMiB: 4096,
  commandMsMax: 400_000,
});

const acknowledged: string[] = [];
let isWriting = true;
let client: Promise<void> | undefined;

/** The node's own address leads to the service until the virtual IP exists. */
async function write(): Promise<void> {
  for (let count = 0; isWriting; count += 1) {
    const address = count % 2 === 0 ? "10.77.0.11" : "10.77.0.50";
    const order = `exec 3<>/dev/tcp/${address}/7000; echo ${count} >&3; cat <&3`;
    const { stdout } = await site.tryOn("client", `sleep 0.2; timeout 1 bash -c '${order}'`);
    if (stdout.trim() === "ok") acknowledged.push(`${count}`);
  }
}

/** `read` prints a file of the system that serves. */
async function expectAllOrders(read: (path: string) => Promise<string>): Promise<void> {
  const count = acknowledged.length;
  await eventually(() => acknowledged.length).toBeGreaterThan(count + 1);
  const expected = [...acknowledged];
  expect((await read("/data/shop/orders")).split("\n")).toEqual(expect.arrayContaining(expected));
  expect(await read("/data/shop/stamped")).toBe(await read("/data/shop/expected"));
}

const FLAGS = "lsattr /data/shop/orders /data/shop/order.sh | cut -d' ' -f1 | tr -d e- | xargs";

async function expectRestrictions(node: string): Promise<void> {
  const inside = (script: string) => site.on(node, `mirrorfarm shell shop -- sh -c "${script}"`);
  expect(await inside(FLAGS)).toBe("a i");
  expect(await inside("findmnt -no VFS-OPTIONS /data")).toContain("nosuid,nodev,noexec");
  expect(await inside("findmnt -no VFS-OPTIONS /dev/shm")).toContain("noexec");
}

const inMachine = (node: string) => (path: string) =>
  site.on(node, `mirrorfarm shell shop -- cat ${path}`);
const states = () =>
  site.on("node1", "systemctl is-active nginx cron worker orders.socket | xargs");

beforeAll(async () => {
  await serveRepository(site, [
    "systemd-container",
    "e2fsprogs",
    "conntrack",
    "cron",
    "nginx-light",
  ]);
  await site.onNodes(`${WITHOUT_SOURCES}
    echo 'deb [trusted=yes] http://10.77.0.10:8000 ./' >/etc/apt/sources.list.d/site.list; apt-get -q update`);
  await site.addUnit("node1", "worker", ...WORKER);
  await site.on("node1", SET_UP);
  client = write();
}, 300_000);

afterAll(async () => {
  isWriting = false;
  await client;
});

test("if a service fails in the machine, the originals get all its writes, despite a power cut", async () => {
  site.write("node1", "/usr/local/bin/picky", PICKY);
  await site.addUnit(
    "node1",
    "picky",
    "Type=oneshot",
    "RemainAfterExit=yes",
    "ExecStart=/bin/sh /usr/local/bin/picky",
  );
  await site.on("node1", "systemctl start picky; sync");
  const job = site.tryCli(PROTECT);
  await site.on(
    "node1",
    `timeout 300 sh -c 'until grep -qs returning ${RECORD}; do sleep 0.1; done'`,
  );
  await site.powerOff("node1");
  await site.boot("node1");
  const { code, stderr } = await job;
  if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(stderr);
  expect([code, stderr]).toEqual([
    1,
    expect.stringMatching(/picky.service failed.*no dongle found.*--keep picky.service/),
  ]);
  expect(await states()).toBe("active active active active");
  await expectAllOrders((path) => site.on("node1", `cat ${path}`));
  const kept = "/data/mirrorfarm-replaced-*/files/shop";
  expect(
    await site.on(
      "node1",
      `cd /data/shop; test ! -e gone; cat folder link/file /root/private/file ${kept}/gone ${kept}/folder/file
      grep -c added /etc/hosts; grep -c 'Merged into' /etc/fstab || systemctl is-enabled mirrorfarm`,
    ),
  ).toBe("inside\ninside\nuntouched\nold\nold\n1\n0\nenabled");
  expect(
    await site.on("node1", `cat /boot/vmlinuz; test -s /opt/mirrorfarm/README.md; ${FLAGS}`),
  ).toBe("kernel\na i");
  expect(await site.on("node1", "cat /etc/hostname")).not.toBe("broken");
  const [, image] = /kept as (\S+root\.img)/.exec(stderr.replace(/\s+/g, " ")) ?? [];
  expect(await site.on("node1", `debugfs -R 'cat /etc/hostname' ${image} 2>/dev/null`)).toBe(
    "broken",
  );
  expect(await site.onNodes(IMAGES)).toEqual(["", ""]);
  // The power cut has ended the options that were set by hand.
  await site.on("node1", `systemctl stop picky; ${RESTRICT}`);
}, 600_000);

test("the whole system moves into a machine, and its originals no longer start", async () => {
  const plan = await new Guide(site, "machine").follow("Move a node's own system");
  expect(plan).toContain("Dry run: nothing has been changed.");
  const { code, stdout, stderr } = await site.tryCli(PROTECT);
  if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(stdout, stderr);
  expect([code, stdout]).toEqual([
    0,
    expect.stringContaining("shop is Protected on node1 and node2"),
  ]);
  expect(stdout).toMatch(/newly enabled +worker/);
  expect(stdout.split("\n").filter((line) => line.length > 100)).toEqual([]);
  await expectAllOrders(inMachine("node1"));
  await expectRestrictions("node1");
  await site.on("node1", "systemctl start nginx cron worker orders.socket");
  expect(await states()).toBe("inactive inactive inactive inactive");
  expect(
    await site.on(
      "node1",
      "mirrorfarm shell shop -- find /var/lib/mirrorfarm /etc/mirrorfarm -type f",
    ),
  ).toBe("");
  expect((await site.tryCli(PROTECT)).stderr).toContain("have already moved into a machine");
}, 600_000);

test("after a power cut, the empty node serves with every order", async () => {
  await site.powerOff("node1");
  await site.cli("module wait shop --node node2 --state ALONE");
  await expectAllOrders(inMachine("node2"));
  await expectRestrictions("node2");
  expect(await site.on("node2", "mirrorfarm shell shop -- systemctl is-active worker cron")).toBe(
    "active\nactive",
  );
  await site.boot("node1");
  await site.waitForHealth("shop", "Protected");
  expect(await states()).toBe("inactive inactive inactive inactive");
}, 600_000);
