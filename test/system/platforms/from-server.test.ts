/** `protect --machine --from` a VM with its own kernel, which has the traits of another distribution. */
// @module-tag part
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { longUnless } from "#model/testing/length.ts";
import { serveRepository } from "../../site/apt-repository.ts";
import { useSite } from "../../site/use-site.ts";
import { protectFrom } from "../systemd/machine/old-server.ts";
import { APT_SOURCE, TestMachine, TOOLS } from "../systemd/machine/test-machine.ts";
import { debianRoot } from "./debian-root.ts";
import { EMULATED_MS_MAX, Guest } from "./guest.ts";

const ADDRESS = "10.77.0.31";
const file = (path: string, text: string): string =>
  `mkdir -p $(dirname ${path}); echo ${Buffer.from(`${text}\n`).toString("base64")} | base64 -d >${path}`;

/** A Redis that flushes each write, and a central log server. */
const APPLICATIONS = `rm -r /etc/mirrorfarm /etc/systemd/network/lab.network /opt/tests
  printf '%s\\n' 'bind ${ADDRESS}' 'protected-mode no' 'appendonly yes' 'appendfsync always' >>/etc/redis/redis.conf
  ${file("/etc/systemd/system/redis-server.service.d/site.conf", "[Unit]\nWants=network-online.target\nAfter=network-online.target")}
  ${file("/etc/rsyslog.d/site.conf", 'module(load="imtcp")\ninput(type="imtcp" port="514")')}
  systemctl -q unmask redis-server
  mkdir -p /root/.ssh; cd /root/.ssh; ssh-keygen -q -t ed25519 -N "" -f id_ed25519; cp id_ed25519.pub authorized_keys; cd /`;

const SYSTEMS = {
  Ubuntu: {
    release: 13,
    content: "likeUbuntu",
    fileSystem: "ext4",
    kernelArguments: "",
    losses: ["confinement"],
    setUp: `${file("/etc/netplan/50-site.yaml", `network: {version: 2, ethernets: {site: {match: {name: "e*"}, addresses: [${ADDRESS}/24], nameservers: {addresses: [10.77.0.10]}}}}`)}
      chmod 600 /etc/netplan/*; ln -s ../run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
      ${file("/etc/cloud/cloud.cfg.d/90-site.cfg", "datasource_list: [NoCloud]\nnetwork: {config: disabled}\npreserve_hostname: true\ngrowpart: {mode: 'off'}\nresize_rootfs: false\nusers: []")}
      ${file("/var/lib/cloud/seed/nocloud/meta-data", "instance-id: shop")}; touch /var/lib/cloud/seed/nocloud/user-data
      ${file("/etc/apparmor.d/redis", "profile redis /usr/bin/redis-check-rdb flags=(attach_disconnected) { file, network, signal, unix, capability, }")}`,
    afterBoot: "for port in 22 514 2200 6379; do ufw allow $port/tcp; done; ufw --force enable",
    inside: "resolvectl dns | grep -q 10.77.0.10; systemctl is-active ufw",
  },
  RHEL: {
    release: 12,
    content: "likeRhel",
    fileSystem: "xfs",
    kernelArguments: "lsm=selinux enforcing=0",
    losses: ["confinement"],
    setUp: `systemctl -q disable systemd-networkd; firewall-offline-cmd -q --add-port=514/tcp --add-port=2200/tcp --add-port=6379/tcp
      ${file("/etc/NetworkManager/system-connections/site.nmconnection", `[connection]\nid=site\ntype=ethernet\n[ipv4]\nmethod=manual\naddress1=${ADDRESS}/24\n[ipv6]\nmethod=link-local`)}
      chmod 600 /etc/NetworkManager/system-connections/*`,
    // RHEL allows executable memory by default.
    afterBoot: "setsebool allow_execmem on; setenforce 1; getenforce | grep Enforcing",
    inside: "firewall-cmd --query-port=6379/tcp >/dev/null; systemctl is-active firewalld",
  },
} as const;

const root = await debianRoot(12, "minimal");
const eventually = <T>(read: () => T) =>
  expect.poll(read, { timeout: EMULATED_MS_MAX, interval: 1_000 });

for (const [name, system] of Object.entries(SYSTEMS))
  describe(`a server like ${name} (runs alone)`, longUnless(name === "RHEL"), () => {
    const site = useSite({ root, diskMiB: 4096, commandMsMax: 3 * EMULATED_MS_MAX });
    const box = new TestMachine(site, "box", ADDRESS);
    let guest: Guest;
    let [count, identity] = [0, ""];

    const redis = (command: string) =>
      site.on(
        "client",
        `timeout 5 bash -c 'exec 3<>/dev/tcp/${ADDRESS}/6379; echo ${command} >&3; head -n 1 <&3' || true`,
      );
    const readIdentity = () =>
      site.on(
        "client",
        `ssh-keyscan -T 60 -t ed25519 ${ADDRESS} 2>/dev/null; ip neighbour show ${ADDRESS} | grep -o 'lladdr [^ ]*'`,
      );
    const protect = (options: string) =>
      protectFrom(
        site,
        `--from ${ADDRESS} --name box --size 2G --keep journal-export --yes ${options}`,
        // SELinux confines the guest's shell, but not a login.
        (line) =>
          guest.run(
            `${file("/run/line", line)}; set -o pipefail; ssh -o StrictHostKeyChecking=no localhost "$(cat /run/line)" </dev/null 2>&1 | cat`,
          ),
      );

    async function expectService(run: (script: string) => Promise<string>): Promise<void> {
      count += 1;
      await eventually(() => redis("ping")).toBe("+PONG");
      expect(await redis("incr orders")).toBe(`:${count}`);
      await eventually(() =>
        site
          .on("client", `logger -T -n ${ADDRESS} -P 514 order-${count}.; echo sent`)
          .catch(String),
      ).toBe("sent");
      await eventually(() => run("grep -o 'order-[0-9]*[.]' /var/log/syslog; sync")).toContain(
        `order-${count}.`,
      );
      await eventually(readIdentity).toBe(identity);
    }

    beforeAll(async () => {
      await serveRepository(site, TOOLS);
      await site.onNodes(APT_SOURCE);
      guest = new Guest(site.lab, await debianRoot(system.release, system.content), 2, 1536, {
        name: "shop",
        address: ADDRESS,
      });
      await guest.create(`${APPLICATIONS}\n${system.setUp}`, { withPackage: false });
      await guest.moveToVolume(system.fileSystem);
      guest.kernelArguments += ` ${system.kernelArguments}`;
      await guest.boot();
      await guest.run(`systemctl is-system-running --wait || true; ${system.afterBoot}`);
      identity = await readIdentity();
      expect(identity).toMatch(/ssh-ed25519.*lladdr/s);
    });
    beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(guest.log())));
    afterAll(() => guest?.kill());

    test("the plan is blocked until its losses are accepted", async () => {
      await expectService((script) => guest.run(script));
      const { code, stdout } = await protect("--dry-run");
      const named = [...stdout.replace(/\s+/g, " ").matchAll(/--accept ([\w-]+)/g)].map(
        ([, loss]) => loss,
      );
      expect([code, named]).toEqual([4, system.losses]);
    });

    test("a rollback returns the server with the writes since", async () => {
      const picky = readFileSync(join(import.meta.dirname, "picky.service"), "utf8");
      await guest.run(
        `${file("/etc/systemd/system/picky.service", picky)}; systemctl enable --now picky`,
      );
      const job = protect(`--accept ${system.losses}`);
      await eventually(() =>
        site.on("node1", "mirrorfarm shell box -- true 2>/dev/null && echo up || true"),
      ).toBe("up");
      await expectService((script) => box.run(script, "node1"));
      await box.run("touch /run/fail", "node1");
      expect(await job).toMatchObject({
        code: 1,
        stdout: expect.stringContaining("Running as before"),
      });
      await expectService((script) => guest.run(script));
      await guest.run("systemctl disable --now picky");
    });

    test("the machine takes its place, and keeps it through a power cut", async () => {
      expect(await protect(`--accept ${system.losses}`)).toMatchObject({ code: 0 });
      await guest.waitUntilOff();
      await expectService((script) => box.run(script, "node1"));
      await site.powerOff("node1");
      await site.cli("module wait box --node node2 --state ALONE");
      await expectService((script) => box.run(script, "node2"));
      const states = await box.run(
        `systemctl is-system-running --wait || systemctl --failed; ${system.inside}`,
        "node2",
      );
      expect(states).toBe("running\nactive");
    });

    test("a later boot sends nothing, until the operator confirms it at the console", async () => {
      const sent = () =>
        site.lab.network
          .inSwitch("ip -json -statistics link show v-shop")
          .then((text) => JSON.parse(text)[0].stats64.rx.packets);
      const before = await sent();
      guest.switchOn();
      await eventually(() => guest.log().slice(-500)).toContain("then type start");
      await expectService((script) => box.run(script, "node2"));
      expect(await sent()).toBe(before);
      await site.cli("module stop box --node node2");
      guest.typeAtConsole("start");
      await guest.boot();
      // It has the orders from before its move.
      await eventually(() => redis("incrby orders 0")).toBe(":3");
      expect(await guest.run("ls /etc/systemd/system")).not.toContain("mirrorfarm");
    });
  });
