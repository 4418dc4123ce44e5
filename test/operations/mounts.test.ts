import { join } from "node:path";
import { expect, onTestFailed, test } from "vitest";
import { DURABILITY_FILES } from "./durable-writes.ts";
import { useRig } from "./rig.ts";

const rig = useRig();
const NODES = ["node1", "node2"];

async function run(commandLine: string): Promise<void> {
  const { code, stdout, stderr } = await rig.cli(commandLine);
  expect(code, stdout + stderr).toBe(0);
}

/** Starts a process that sleeps after `setUp`, and returns its id. */
const startSleeper = (node: string, setUp: string, prefix = ""): Promise<string> =>
  rig.on(node, `echo $(${prefix} sh -c '${setUp}; echo $$; exec sleep 600 >&- 2>&-' &)`);

test("a stop keeps data disks and bind mounts, and unmounts symlinked directories", async () => {
  await rig.onBoth(`cd /srv; mkdir volume bound origin real-$(hostname)
    truncate -s 64M volume.img; mkfs.ext4 -q volume.img; mount -o loop volume.img volume
    mount --bind origin bound; ln -s real-$(hostname) link`);
  const mounts = (): Promise<string[]> => rig.onBoth("grep ' /srv' /proc/mounts");
  const before = await mounts();
  await rig.protect("layouts", { directories: ["/srv/volume", "/srv/bound", "/srv/link"] });
  await rig.on("node1", "echo kept | tee /srv/{volume,origin,real-node1}/file");
  await run("module switch layouts");
  await rig.waitForHealth("layouts", "Protected");
  await run("module stop layouts");
  expect(await mounts()).toEqual(before);
  await run("module start layouts");
  await rig.waitForHealth("layouts", "Protected");
  expect(await rig.onBoth("cat /srv/{volume,bound,link}/file | xargs")).toEqual([
    "kept kept kept",
    "kept kept kept",
  ]);
});

test("a file system mounted over a replicated directory ends Protected until it is gone", async () => {
  await rig.on("node1", "mount -t tmpfs late /srv/volume");
  expect((await rig.waitForHealth("layouts", "Unprotected")).why).toContain("mounted over");
  await rig.on("node1", "umount /srv/volume");
  await rig.waitForHealth("layouts", "Protected");
  await run("module stop layouts");
});

test("processes that would bypass the mount are named and block each node until they exit", async () => {
  await rig.onBoth("mkdir /srv/early");
  const writer = await startSleeper("node1", "exec 5>>/srv/early/log; echo line >&5");
  const isolated = await startSleeper("node2", "true", "unshare --mount");
  onTestFailed(async () => void (await rig.on("node2", `kill ${isolated} || true`)));
  await rig.install("early");
  await rig.cli("module start early --data-from node1 --timeout 2s");
  await rig.waitForView("early", ({ why }) =>
    why.includes(`process ${writer} (sleep, open file /srv/early/log)`),
  );
  await rig.on("node1", `kill ${writer}`);
  await rig.waitForView(
    "early",
    ({ health, why }) =>
      health === "Unprotected" && why.includes(`process ${isolated} (sleep, private mount`),
  );
  await rig.on("node2", `kill ${isolated}`);
  await rig.waitForHealth("early", "Protected");
  expect(await rig.on("node2", "cat /srv/early/log")).toBe("line");
  await run("module stop early");
});

test("a switchover and a stop keep the cached writes of a file that stays open", async () => {
  await rig.protect("cached", {
    rfs: '<rfs sync="disk" writeback="on"><replicated dir="/srv/cached"/></rfs>',
  });
  for (const [node, command] of [
    ["node1", "switch"],
    ["node2", "stop"],
  ] as const) {
    // A process would be killed, which writes its files back; a loop device outlasts the stop.
    const device = await rig.on(node, `cd /srv/cached; truncate -s 1M é; losetup --show -f é`);
    try {
      const write = `dd of=${device} bs=512 conv=sync,notrunc oflag=direct status=none`;
      await rig.on(node, `printf ${command} | ${write}`);
      await run(`module ${command} cached`);
    } finally {
      await rig.on(node, `losetup --detach ${device}`);
    }
    if (command === "stop") await run("module start cached");
    await rig.waitForHealth("cached", "Protected");
    expect(await rig.onBoth("tr -d '\\0' < /srv/cached/é")).toEqual([command, command]);
  }
  await run("module stop cached");
});

test("every durability call survives a power cut of both nodes, in every sync mode", async () => {
  const modes = ["write", "fsync", "disk", "writeback"];
  await rig.onBoth("mkdir /srv/{write,fsync,disk,writeback}");
  await rig.on(
    "node1",
    `head -c 4096 /dev/zero | tee /srv/{write,fsync,disk,writeback}/{${DURABILITY_FILES}} >/dev/null`,
  );
  for (const mode of modes) {
    const settings = mode === "writeback" ? 'sync="disk" writeback="on"' : `sync="${mode}"`;
    await rig.install(mode, { rfs: `<rfs ${settings}><replicated dir="/srv/${mode}"/></rfs>` });
  }
  // Together, so that their periodic flushes of the shared disk coincide.
  await Promise.all(
    modes.map((mode) => rig.cluster.of(mode).command({ kind: "start", dataFrom: "node1" })),
  );
  for (const mode of modes) await rig.waitForHealth(mode, "Protected");
  await rig.on("node1", "mkdir /run/beneath; mount --bind -o ro /srv /run/beneath");
  const program = join(import.meta.dirname, "durable-writes.ts");
  await rig.lab
    .machine("node1")
    .mustExec([process.execPath, program, ...modes.map((mode) => `/srv/${mode}`)], {
      limitMs: 90_000,
    });
  await Promise.all(NODES.map((node) => rig.powerOff(node)));
  for (const node of NODES) {
    await rig.lab.machine(node).boot();
    const kept = (await rig.on(node, "cd /srv; grep -l N {write,fsync,disk,writeback}/*")).split(
      "\n",
    );
    for (const mode of modes) {
      const lost = DURABILITY_FILES.filter((name) => !kept.includes(`${mode}/${name}`));
      expect(lost, `lost on ${node} in ${mode} mode`).toEqual(["unsynced"]);
    }
  }
});
