/**
 * A machine whose primary is a small VM, on each of Debian's kernels. Its ext4 is on a loop device
 * on our FUSE server, so the kernel's writeback waits for the data process, and could deadlock.
 */
// @module-tag part
import { beforeAll, beforeEach, describe, expect, test } from "vitest";
import { TO_LAN, TO_MACHINE, TO_NODE, TO_PEER } from "#model/machine/network/network-plan.ts";
import { nodeRules } from "#model/machine/network/node-rules.ts";
import { routerRules } from "#model/machine/network/router-rules.ts";
import { longUnless } from "#model/testing/length.ts";
import { networkPlans } from "#model/testing/network-plans.ts";
import { must, waitFor } from "../../lab/command.ts";
import { LAB_VIP } from "../../lab/lab.ts";
import { installPackages } from "../../site/packages.ts";
import { debianRoot, KERNELS } from "./debian-root.ts";
import { EMULATED_MS_MAX, GUEST } from "./guest.ts";
import { createCluster, useGuest, waitUntilProtected } from "./use-guest.ts";

const MEMORY_MIB = 768;
const AVAILABLE_MIB = 80;
const DIRTY_MIB = 8;
const PORT = 7000;
/** Longer than every limit of the tolerant timers. */
const FREEZE_SECONDS = 25;
/** PF_MEMALLOC_NOIO and PF_LOCAL_THROTTLE, which PR_SET_IO_FLUSHER sets. */
const IO_FLUSHER = 0x180000;

const ENTER = "SAFEMODULE=box /var/lib/mirrorfarm/commands/mirrorfarm-runtime enter";
const DATA_PROCESS = "$(pgrep -f 'node-agent/storage/[p]rocess')";
const IS_FENCED = "grep -qx 1 /sys/fs/cgroup/system.slice/machine-box.service/cgroup.freeze";
const LOOP_FILES = "cat /sys/block/loop*/loop/backing_file 2>/dev/null || true";
const BLOCKED_TASKS = `ps -eLo stat=,tid=,comm= | while read -r state id name; do
  [[ $state != D* ]] || echo $id $name $(cut -d ' ' -f 2 /proc/$id/stack 2>/dev/null); done`;
/** Every byte of the image is resynced under emulation. */
const UNUSED = `usr/share/doc usr/share/man usr/share/info usr/share/perl* usr/share/zoneinfo var/cache/*
  var/lib/apt var/lib/dpkg usr/lib/*/perl usr/lib/*/gconv usr/lib/*/libperl* usr/lib/*/libapt*`;
/** Answers with the client's address and the machine's boot id. */
const ADD_SERVER = `cd /srv/source/etc/systemd/system
  printf '%s\\n' [Socket] ListenStream=0.0.0.0:${PORT} Accept=yes >answer.socket
  printf '%s\\n' [Unit] CollectMode=inactive-or-failed [Service] StandardOutput=socket \\
    'ExecStart=echo $REMOTE_ADDR %b' >answer@.service
  mkdir -p sockets.target.wants; ln -s ../answer.socket sockets.target.wants/
  ln -s /dev/null timers.target`;

const FILE_SERVERS = ["samba", "nfs-ganesha", "nfs-ganesha-mem"];
const SHARE_FILES = `printf '[files]\\npath = /tmp\\nguest ok = yes\\nread only = no\\n' >>/etc/samba/smb.conf
  echo 'NFS_CORE_PARAM { Protocols = 4; Enable_RQUOTA = false; } NFSV4 { Graceless = true; }
    EXPORT { Export_Id = 1; Path = /files; Pseudo = /files; Access_Type = RW; Squash = None; FSAL { Name = MEM; } }' >/etc/ganesha/ganesha.conf
  systemctl restart smbd; systemd-run ganesha.nfsd -F -p /run/ganesha.pid`;
const MOUNT_ALL = `cd /srv; mkdir loop auto nfs cifs; mount -o loop,ro image loop; cat loop/name; umount loop
  systemd-mount -q --automount=yes -t ext4 -o loop,ro /srv/image /srv/auto; cat auto/name; systemctl stop srv-auto.automount
  mount -t nfs4 -o addr=10.77.0.10,vers=4.1 10.77.0.10:/files nfs; mount -t cifs -o sec=none //10.77.0.10/files cifs
  for type in nfs cifs; do echo $type >$type/name; cat $type/name; umount $type; done`;
const ADD_LINKS = `for name in eth0 ${[TO_LAN, TO_MACHINE, TO_NODE, TO_PEER].join(" ")}; do ip link add name $name type veth; done`;
const FORWARDING = { interfaces: ["eth0"], isVersion6: true };

const quoted = (script: string): string => `'${script.replaceAll("'", "'\\''")}'`;
const until = <T>(what: string, probe: () => Promise<T | null | false>): Promise<T> =>
  waitFor(what, probe, EMULATED_MS_MAX, 2000);
const eventually = <T>(read: () => T) =>
  expect.poll(read, { timeout: EMULATED_MS_MAX, interval: 2000 });

// An emulated guest needs a whole core.
for (const [version, release] of KERNELS)
  describe(`a machine on Linux ${version} (runs alone)`, longUnless(version === "6.12"), () => {
    const machines = useGuest(release, (guest) => guest.create(""), MEMORY_MIB);
    const { site } = machines;
    const onGuest = (script: string) => machines.guest.run(script);
    const on = (node: string, script: string) =>
      node === GUEST ? onGuest(script) : site.on(node, script);
    const inside = (script: string, node = GUEST) =>
      on(node, `${ENTER} bash -ec ${quoted(script)}`);
    const nodeBootId = () => onGuest("cat /proc/sys/kernel/random/boot_id");

    const ask = (): Promise<{ client: string; bootId: string }> =>
      until("the machine to answer", async () => {
        const answer = await site.on(
          "client",
          `timeout 30 bash -c 'cat </dev/tcp/${LAB_VIP}/${PORT}'`,
        );
        const [client = "", bootId] = answer.split(" ");
        return bootId !== undefined && { client, bootId };
      });

    async function servingNode(): Promise<string | null> {
      const { nodes } = await site.module("box").view();
      const serving = nodes.find(
        ({ silent, report }) =>
          !silent && report?.readiness === "Ready" && ["PRIM", "ALONE"].includes(report.state),
      );
      return serving?.nodeId ?? null;
    }

    const waitUntilServing = (node: string) => eventually(servingNode).toBe(node);

    async function switchToGuest(): Promise<void> {
      await site.lab.network.heal();
      if (!machines.guest.isOn) await machines.guest.boot();
      await waitUntilProtected(site, "box");
      if ((await until("a primary", servingNode)) === GUEST) return;
      await site.cli("module switch box --no-wait");
      await waitUntilServing(GUEST);
      await waitUntilProtected(site, "box");
    }

    async function cutOffGuest(): Promise<void> {
      for (const other of ["node1", "control"]) await site.lab.network.cut(GUEST, other);
      await onGuest(`until ${IS_FENCED}; do sleep 0.5; done`);
    }

    /**
     * Leaves a flushed file, an unflushed one, and a process that keeps flushing. Another keeps pages
     * dirty, because the flusher soon cleans them. Returns the flushed file's content.
     */
    async function startWrites(): Promise<string> {
      await onGuest("sysctl vm.dirty_writeback_centisecs=0");
      const flushed = await inside(`cd /srv; rm -f dirty
      tee flushed </proc/sys/kernel/random/uuid; sync flushed .
      setsid flock -n /run/writer sh -c 'while date >>log && sync log; do sleep 1; done' &>/dev/null &
      setsid flock -n /run/dirtier bash -c 'while printf %8192s $RANDOM 1<>churn; do sleep 0.1; done' &>/dev/null &
      head -c ${DIRTY_MIB}M /dev/urandom >dirty`);
      return flushed;
    }

    /** Returns the node that serves. */
    async function expectRecovery(flushed: string): Promise<string> {
      const node = await until("the machine to flush on a Protected module", async () => {
        const serving = await servingNode();
        if (serving === null || (await site.module("box").view()).health !== "Protected")
          return null;
        await inside("date >/srv/probe; sync /srv/probe", serving);
        return serving;
      });
      expect(await inside("cat /srv/flushed", node)).toBe(flushed);
      await ask();
      expect(await onGuest(LOOP_FILES)).toBe(node === GUEST ? "/srv/machines/box/root.img" : "");
      if (node !== GUEST)
        expect(await onGuest("ls /run/mirrorfarm-box.machine")).not.toContain("machine.ns");
      await eventually(() => onGuest(BLOCKED_TASKS)).toBe("");
      expect(await onGuest("dmesg")).not.toMatch(
        /blocked for more than|Out of memory|BUG:|WARNING: CPU/,
      );
      return node;
    }

    /** A shutdown also ends if systemd gives up on a unit, so the journal must show that it did not. */
    async function powerOffAndBoot(): Promise<void> {
      const { guest } = machines;
      await guest.tryRun("systemctl poweroff", 60_000);
      await guest.waitUntilOff();
      expect(guest.log()).not.toMatch(
        /Waiting for process|blocked for more than|Failed to finalize/,
      );
      await waitUntilServing("node1");
      await site.lab.network.heal();
      await guest.boot();
      expect(await onGuest("journalctl --boot=-1 _PID=1")).not.toMatch(/timed out|still around/);
    }

    beforeAll(async () => {
      const copy = `cp -a "$0" "$1"; cd "$1"; rm -rf ${UNUSED.replace("\n", "")}`;
      const source = site.machine("node1").path("/srv/source");
      await must("sh", ["-ec", copy, await debianRoot(12, "minimal"), source], {
        limitMs: EMULATED_MS_MAX,
      });
      await site.on("node1", ADD_SERVER);
      await createCluster(machines);
      const settings = `vip=${LAB_VIP} source=/srv/source size=384M ports=${PORT} rehearsal=never probe_switchover=off`;
      const options = settings.replace(/\S+/g, "--set $&");
      await site.cli(
        `module create box --template machine ${options} --data-from node1 --timeout 9m`,
      );
    });
    beforeEach(async ({ onTestFailed }) => {
      onTestFailed(async () => {
        console.log(
          (await machines.guest.tryRun(`${BLOCKED_TASKS}; ${LOOP_FILES}`, 60_000)).stdout,
        );
      });
      await switchToGuest();
    });

    test("the machine boots, and sees the address of a client of the virtual IP", async () => {
      expect(await onGuest("uname -r | cut -d . -f 1,2")).toBe(version);
      expect((await ask()).client).toBe(site.lab.network.address("client"));
      expect(await onGuest("mirrorfarm shell box -- systemctl --failed --no-legend")).toBe("");
      expect(await onGuest("cat /sys/block/loop*/loop/dio")).toBe("1");
    });

    test("every thread of the data process is an I/O flusher, and none of the machine is", async () => {
      const marksOf = (stats: string) =>
        new Set(stats.split("\n").map((line) => Number(line.split(" ")[6]) & IO_FLUSHER));
      const afterName = "sed 's/.*) //'";
      const threads = await onGuest(`${afterName} /proc/${DATA_PROCESS}/task/*/stat`);
      expect(marksOf(threads)).toEqual(new Set([IO_FLUSHER]));
      expect(marksOf(await inside(`${afterName} /proc/1/stat`))).toEqual(new Set([0]));
    });

    test("a global sysctl that is set inside applies to the node", async () => {
      await inside("sysctl vm.max_map_count=262145");
      expect(await onGuest("sysctl -n vm.max_map_count")).toBe("262145");
    });

    test("loop devices, automounts, NFS and CIFS work inside", async () => {
      await installPackages(site, FILE_SERVERS, ["control"]);
      await site.on("control", SHARE_FILES);
      await onGuest(
        "mkdir -p /tmp/files; echo loop >/tmp/files/name; mkfs.ext4 -qFd /tmp/files /tmp/image 2M",
      );
      await onGuest(`${ENTER} dd of=/srv/image status=none </tmp/image`);
      expect(await inside(MOUNT_ALL)).toBe("loop\nloop\nnfs\ncifs");
    });

    test("the rules of each network mode load", async () => {
      for (const plan of networkPlans()) {
        const situation = { state: "PRIM", nodeAddresses: [], forwarding: FORWARDING } as const;
        const rules = [routerRules(plan), nodeRules("node", plan, situation)];
        await onGuest(
          `unshare --net sh -ec ${quoted(`${ADD_LINKS}; nft "$0"; nft "$1"`)} ${rules.map(quoted).join(" ")}`,
        );
      }
    });

    test("the disk grows while the machine runs", async () => {
      const { bootId } = await ask();
      const flushed = await startWrites();
      await onGuest("mirrorfarm module grow box 640M");
      const sizeMiB = await inside("df --output=size --block-size=1M / | tail -n 1");
      expect(Number(sizeMiB)).toBeGreaterThan(560);
      expect(await expectRecovery(flushed)).toBe(GUEST);
      expect((await ask()).bootId).toBe(bootId);
    });

    test("the disk grows by itself, before a writer runs out of space or inodes", async () => {
      const { bootId } = await ask();
      const figure = async (name: string) => Number(await inside(`stat -f -c %${name} /`));
      const inodes = await figure("c");
      await inside(
        `mkdir /srv/sessions; cd /srv/sessions; seq ${(await figure("d")) - Math.floor(inodes / 5)} | xargs touch`,
      );
      await eventually(() => figure("c")).toBeGreaterThan(inodes);
      const [blocks, freeBlocks] = [await figure("b"), await figure("a")];
      await inside(`fallocate -l $((${freeBlocks} * 4 - 20 * 1024))K /srv/large`);
      await eventually(() => figure("b")).toBeGreaterThan(1.5 * blocks);
      await inside(
        "fallocate -l 100M /srv/more; rm -r /srv/large /srv/more /srv/sessions; sync -f /",
      );
      await waitUntilProtected(site, "box");
      const size = (node: string) => on(node, "stat -c %s /srv/machines/box/root.img");
      expect([await size("node1"), (await ask()).bootId]).toEqual([await size(GUEST), bootId]);
    });

    test("a buffered write that exceeds the available memory completes", async () => {
      const { bootId } = await ask();
      const flushed = await startWrites();
      await onGuest(`mount -t tmpfs -o size=100% ballast /mnt
      fallocate -l $(awk '/^MemAvailable:/ { print $2 - ${AVAILABLE_MIB * 1024} }' /proc/meminfo)K /mnt/ballast`);
      try {
        await inside(
          `yes | head -c ${AVAILABLE_MIB + 16}M >/srv/large; sync /srv/large; rm /srv/large`,
        );
      } finally {
        await onGuest("umount /mnt");
      }
      expect(await expectRecovery(flushed)).toBe(GUEST);
      expect((await ask()).bootId).toBe(bootId);
    });

    test("a freeze of the machine's root only delays its writes", async () => {
      const { bootId } = await ask();
      const flushed = await startWrites();
      await inside(`fsfreeze --freeze /; sleep ${FREEZE_SECONDS}; fsfreeze --unfreeze /`);
      expect(await expectRecovery(flushed)).toBe(GUEST);
      expect((await ask()).bootId).toBe(bootId);
    });

    test("a reboot inside restarts the machine on the same node, and saves its dirty pages", async () => {
      const { bootId } = await ask();
      const flushed = await startWrites();
      const digest = await inside("md5sum /srv/dirty");
      await machines.guest.tryRun(`${ENTER} reboot`);
      await until("the next boot", async () => (await ask()).bootId !== bootId);
      expect(await expectRecovery(flushed)).toBe(GUEST);
      expect(await inside("md5sum /srv/dirty")).toBe(digest);
    });

    test("the node recovers from a freeze of the file system beneath the image", async () => {
      const before = await nodeBootId();
      const flushed = await startWrites();
      await onGuest(`fsfreeze --freeze /; sleep ${FREEZE_SECONDS}; fsfreeze --unfreeze /`);
      await expectRecovery(flushed);
      expect(await nodeBootId()).toBe(before);
    });

    test("a primary that is cut off with dirty pages is fenced, releases the disk and rejoins", async () => {
      const before = await nodeBootId();
      const flushed = await startWrites();
      await cutOffGuest();
      await waitUntilServing("node1");
      await onGuest("sync");
      await eventually(() => onGuest(LOOP_FILES)).toBe("");
      await site.lab.network.heal();
      expect(await expectRecovery(flushed)).toBe("node1");
      expect(await nodeBootId()).toBe(before);
    });

    test("the node recovers from a kill of its data process with dirty pages", async () => {
      const before = await nodeBootId();
      const { bootId } = await ask();
      const flushed = await startWrites();
      await onGuest(`kill -KILL ${DATA_PROCESS}`);
      await until("the next boot", async () => (await ask()).bootId !== bootId);
      await expectRecovery(flushed);
      expect(await nodeBootId()).toBe(before);
    });

    test("a machine that is killed with a frozen root releases the disk", async () => {
      const { bootId } = await ask();
      const flushed = await startWrites();
      await inside("fsfreeze --freeze /");
      await onGuest("systemctl kill --signal=KILL machine-box || true");
      await until("the next boot", async () => (await ask()).bootId !== bootId);
      await expectRecovery(flushed);
    });

    test("a shutdown of the node saves the machine's dirty pages, and hands over", async () => {
      const flushed = await startWrites();
      const digest = await inside("md5sum /srv/dirty");
      await powerOffAndBoot();
      expect(await expectRecovery(flushed)).toBe("node1");
      expect(await inside("md5sum /srv/dirty", "node1")).toBe(digest);
    });

    test("a shutdown of a fenced node with dirty pages completes", async () => {
      const flushed = await startWrites();
      await cutOffGuest();
      await powerOffAndBoot();
      expect(await expectRecovery(flushed)).toBe("node1");
    });
  });
