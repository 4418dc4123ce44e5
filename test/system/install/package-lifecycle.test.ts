/** One systemd machine goes from the previous release's tarball to the .deb, and on to the .rpm. */

import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { EXTRA } from "#model/testing/length.ts";
import { IS_PRIVILEGED } from "../../../node-agent/platform/testing/privileges.ts";
import manifest from "../../../package.json" with { type: "json" };
import { DEFAULT_ARCHITECTURE } from "../../../packaging/agent/architecture.ts";
import { download } from "../../../packaging/agent/runtime.ts";
import { buildPackages } from "../../../packaging/packages.ts";
import { ROOT } from "../../../packaging/sources.ts";
import { must, waitFor } from "../../lab/command.ts";
import { LAST_VERSION, RELEASES } from "../../setup/last-release.ts";
import { lacking } from "../../setup/needs.ts";
import { checkOutRelease } from "../../setup/release-checkout.ts";
import { folderForFile } from "../../setup/temporary-folder.ts";
import { mirrorArchive } from "../../site/module-source.ts";
import { SystemdMachine, whyNoSystemd } from "../systemd/systemd-machine.ts";

const LACKING = IS_PRIVILEGED ? lacking("systemd", whyNoSystemd()) : " (needs root)";
const limitMs = 120_000;
/** The previous release builds its console too, at a low priority beside two busy sites. */
const BUILD_MS_MAX = 600_000;
const SERVER_OPTIONS =
  "--port 7400 --agent-listen 127.0.0.1:7443 --cluster prod --nodes node1=127.0.0.1,node2=127.0.0.2 --address-driver none";
const INSTALL_DEB = "dpkg -i /srv/mirrorfarm*.deb";
// This Debian machine's RPM database is empty, so it satisfies no dependency.
const RPM = "rpm --dbpath /srv/rpmdb --nodeps";
const CURRENT = "cat /opt/mirrorfarm/releases/current";
const GUARD = "systemctl show -P MainPID mirrorfarm";
const SURVIVORS = `${GUARD}; pgrep -f 'data-process-main[.]ts /var/lib'; pgrep -fx 'sleep 7771'`;

const folder = folderForFile("packages-");
let machine: SystemdMachine;
const shell = async (script: string): Promise<string> => {
  const path = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
  return (
    await machine.mustExec(["env", "-i", path, "bash", "--norc", "-ec", script], { limitMs })
  ).trim();
};
const cli = (args: string): Promise<string> =>
  shell(
    `MIRRORFARM_URL=http://127.0.0.1:7400 MIRRORFARM_SECRET=$(cat /srv/control/secret) mirrorfarm ${args}`,
  );
const until = (script: string): Promise<string> =>
  waitFor(script, () => shell(script), limitMs, 300);
const untilProtected = (): Promise<string> =>
  cli("module wait shop --health Protected --timeout 90s");

async function copyPackages(): Promise<void> {
  await buildPackages(folder, {
    formats: ["deb", "rpm", "tar"],
    architectures: [DEFAULT_ARCHITECTURE],
    compress: false,
  });
  const layOut = `await (await import("./packaging/agent/agent-package.ts")).layOutAgent("${folder}/mirrorfarm")`;
  await checkOutRelease(LAST_VERSION, folder);
  const script = `cd "${folder}"
    cp mirrorfarm* ${machine.path("/srv")}
    "${process.execPath}" -e '${layOut}'
    mkdir -p ${machine.path("/opt/mirrorfarm")}
    cp -a mirrorfarm/. ${machine.path("/opt/mirrorfarm")}`;
  await must("sh", ["-ec", script], { limitMs: BUILD_MS_MAX });
}

/** Uses the previous release's own builder, from the checkout that `copyPackages` has left. */
async function copyReleasedRpm(): Promise<void> {
  const selection = { formats: ["rpm"], architectures: [DEFAULT_ARCHITECTURE], compress: false };
  const build = `await (await import("./packaging/packages.ts")).buildPackages("released", ${JSON.stringify(selection)})`;
  const script = `cd "${folder}"
    "${process.execPath}" -e '${build}'
    cp released/*.rpm ${machine.path("/srv/released.rpm")}`;
  await must("sh", ["-ec", script], { limitMs: BUILD_MS_MAX });
}

/** Installs the previous release's files with the Node of 0.5.0, by which an old guard is recognized. */
async function copyWithOldNode(): Promise<void> {
  const lockfile = await must("git", [
    "-C",
    ROOT,
    "show",
    `${RELEASES["0.5.0"]}:package-lock.json`,
  ]);
  const name = `node-linux-${DEFAULT_ARCHITECTURE}`;
  const { version, integrity } = JSON.parse(lockfile).packages[`node_modules/${name}`];
  download(`${name}@${version}`, integrity, `${folder}/old-node`);
  const script = `cd "${folder}"; mkdir -p "$0"; cp -a mirrorfarm/. "$0"; cp old-node/bin/node "$0/bin"`;
  await must("sh", ["-ec", script, machine.path("/opt/mirrorfarm")], { limitMs });
}

async function startOnNode1(): Promise<void> {
  await until("mirrorfarm --local status | grep shop");
  await waitFor("node1", () => cli("module start shop --node node1"), limitMs, 500);
}

/** Runs as `mirrorfarm agent`, on a directory of its own. */
async function startOnNode2(): Promise<void> {
  const agent = "mirrorfarm agent --state /srv/node2 --platform none --machine two --probe off";
  await machine.service("node2", [
    `ExecStart=unshare --mount sh -ec 'umount -l /srv/shop; mount --bind /srv/shop2 /srv/shop; exec ${agent}'`,
    "Delegate=yes",
    "KillMode=mixed",
  ]);
  await waitFor("node2", () => cli("module start shop --node node2"), limitMs, 500);
  await untilProtected();
}

async function stopNode2(): Promise<void> {
  await cli("module stop shop --node node2");
  await shell("systemctl stop node2");
}

async function joinNode(node: string, address: string, state: string): Promise<void> {
  const create = () => cli(`--json token create ${node} --address default=${address}`);
  const { token } = JSON.parse(await waitFor("the server", create, limitMs, 500));
  await cli(`--state ${state} join --node ${node} --token ${token} --url https://127.0.0.1:7443`);
}

/** The agent must be replaced, while the guard, the data process and the application survive. */
async function expectReloadOnly(upgrade: string): Promise<void> {
  const agent = `pgrep -o -P $(${GUARD}) -f node-agent/main`;
  const [before, oldAgent] = [await until(SURVIVORS), await shell(agent)];
  await shell(upgrade);
  await until(`${agent} | grep -vx ${oldAgent}`);
  await until("mirrorfarm --local status | grep -E 'ALONE|PRIM'");
  await shell("echo upgraded >> /srv/shop/log; sync /srv/shop/log");
  expect(await shell(SURVIVORS)).toBe(before);
}

async function expectCleanRemoval(remove: string): Promise<void> {
  const data = `cat /srv/shop/log /etc/mirrorfarm/agent.conf /var/lib/mirrorfarm/node.json
    ls /var/lib/mirrorfarm-server/secret`;
  const before = await shell(data);
  await shell(remove);
  expect(await shell(data)).toBe(before);
  const leftovers = `set +e; pgrep -af '/opt/[m]irrorfarm|^sleep 7771'; grep /srv/shop /proc/mounts
    ls -d /opt/[m]irrorfarm/releases; command -v mirrorfarm; find /etc/systemd/system /usr/lib/systemd/system -name 'mirrorfarm*'`;
  expect(await shell(leftovers)).toBe("");
}

describe.skipIf(LACKING !== "")(`system packages${LACKING}`, () => {
  beforeAll(async () => {
    machine = await SystemdMachine.boot();
    await copyPackages();
    await machine.service("control", [
      `ExecStart=${process.execPath} ${ROOT}/functions/local.ts --state /srv/control ${SERVER_OPTIONS}`,
    ]);
    // Container images tell dpkg to skip man pages.
    await shell(`rm -f /etc/dpkg/dpkg.cfg.d/*
      mkdir -p /etc/mirrorfarm /srv/shop /srv/shop2
      echo first > /srv/shop/log
      echo 'OPTIONS=--platform none' > /etc/mirrorfarm/agent.conf
      /opt/mirrorfarm/install`);
    await joinNode("node1", "127.0.0.1", "/var/lib/mirrorfarm");
    await joinNode("node2", "127.0.0.2", "/srv/node2");
    await shell("systemctl start mirrorfarm");
    machine.write(
      "/srv/shop.safe",
      await mirrorArchive("shop", { scripts: { start_prim: "sleep 7771 &" } }),
    );
    await cli("module install /srv/shop.safe");
    await cli("module start shop --node node1 --data-from node1");
  }, 2 * BUILD_MS_MAX);
  afterEach(async ({ task }) => {
    if (task.result?.state === "fail") console.log(await shell("journalctl --no-pager -n 50"));
  });
  afterAll(() => machine?.end());

  test("the .deb takes over a running tarball installation", async () => {
    await expectReloadOnly(INSTALL_DEB);
    expect(await shell("mirrorfarm --version")).toBe(manifest.version);
    expect(await shell("systemctl show -P FragmentPath mirrorfarm")).toContain("/lib/systemd/");
    expect(await shell("systemctl is-enabled mirrorfarm")).toBe("enabled");
  });

  test("the old data process loads the new workers to resync a node that runs as `mirrorfarm agent`", async () => {
    await startOnNode2();
    expect(await shell("cat /srv/shop2/log")).toBe("first\nupgraded");
    await stopNode2();
  });

  test("dpkg, systemd and man accept the installed files", async () => {
    expect(await shell("dpkg --verify mirrorfarm")).toBe("");
    expect(
      await shell(
        "systemd-analyze verify mirrorfarm{,-join,-server,-releases,-hold@dbus.service}.service 2>&1",
      ),
    ).not.toContain("mirrorfarm");
    expect(await shell("LANG=C.UTF-8 man --warnings mirrorfarm 2>&1 >/dev/null")).toBe("");
    expect(await shell("man mirrorfarm")).toMatch(/--data-from.*--agent-listen.*--link-port/s);
  });

  test.each([
    ["dem", "demo"],
    ["--cluster prod module swi", "switch"],
    ["module start shop --data", "--data-from"],
    ["agent --link", "--link-port"],
    ["deploy boot", "bootstrap"],
  ])("bash completes mirrorfarm %s", async (line, expected) => {
    const script = `. /usr/share/bash-completion/completions/mirrorfarm
      COMP_WORDS=(mirrorfarm ${line}); COMP_CWORD=${line.split(" ").length}
      _mirrorfarm mirrorfarm ${line.split(" ").at(-1)}; echo "\${COMPREPLY[@]}"`;
    expect(await shell(script)).toBe(expected);
  });

  test("the server unit serves the console once it is enabled", async () => {
    expect(await shell("systemctl is-enabled mirrorfarm-server || true")).toBe("disabled");
    await shell(`echo 'OPTIONS=--port 7500 --agent-listen 127.0.0.1:7543' > /etc/mirrorfarm/server.conf
      systemctl enable --now mirrorfarm-server`);
    const get = `fetch("http://127.0.0.1:7500/").then((page) => page.text()).then(console.log)`;
    expect(await until(`/opt/mirrorfarm/bin/node -e '${get}'`)).toContain("assets/");
  });

  test("after a reinstallation, old processes load their own release's workers, and it goes with them", async () => {
    await shell("systemctl restart mirrorfarm");
    await startOnNode1();
    await startOnNode2();
    const cacheSize = "find /var/lib/mirrorfarm/code-cache -type f | wc -l";
    const [old, cacheBefore] = [await shell(CURRENT), Number(await shell(cacheSize))];
    await expectReloadOnly(INSTALL_DEB);
    const current = await shell(CURRENT);
    expect(current).not.toBe(old);
    expect(Number(await shell(cacheSize))).toBeLessThan(1.5 * cacheBefore);
    await waitFor(
      "the report",
      async () => (await cli("doctor || true")).includes("before the last upgrade"),
      limitMs,
      500,
    );

    const record = `process.getBuiltinModule("fs").appendFileSync("/run/workers", import.meta.dirname + "\\\\n");`;
    const workers = "node-agent/storage/engine";
    await shell(
      `sed -i '1i ${record}' /opt/mirrorfarm/{,releases/*/}${workers}/comparison-thread.js`,
    );
    await untilProtected();
    await cli("replication verify shop");
    expect(await shell("sort -u /run/workers")).toBe(`/opt/mirrorfarm/releases/${old}/${workers}`);

    const stored = "/etc/{mirrorfarm,systemd} /var/lib/mirrorfarm{,-public}";
    const naming = `set +e; grep -rlI /opt/mirrorfarm/releases/ ${stored}
      find ${stored} -lname '/opt/mirrorfarm/releases/*'`;
    expect(await shell(naming)).toBe("");

    await stopNode2();
    await shell("systemctl restart mirrorfarm");
    await startOnNode1();
    await until("! systemctl is-active mirrorfarm-releases && echo ended");
    expect(await shell("cd /opt/mirrorfarm/releases; echo */")).toBe(`${current}/`);
  });

  test("a purge stops the services and keeps the data", () =>
    expectCleanRemoval("dpkg --purge mirrorfarm"));

  test("the .rpm resumes the node, upgrades it and is removed in the same way", EXTRA, async () => {
    await shell(`rm -r /opt/mirrorfarm; ${RPM} -i /srv/mirrorfarm*.rpm`);
    await startOnNode1();
    await expectReloadOnly(`${RPM} -U --replacepkgs /srv/mirrorfarm*.rpm`);
    await shell(`${RPM} --verify mirrorfarm`);
    await expectCleanRemoval(`${RPM} -e mirrorfarm`);
    expect(await shell("ls /opt")).not.toContain("mirrorfarm");
  });

  test("the .rpm has valid digests, and upgrades that of the previous release", EXTRA, async () => {
    await copyReleasedRpm();
    expect(await shell("rpm --dbpath /srv/rpmdb -K /srv/mirrorfarm*.rpm")).toMatch(/: digests OK$/);
    await shell(`${RPM} -i /srv/released.rpm`);
    expect(await shell("mirrorfarm --version")).toBe(LAST_VERSION);
    await startOnNode1();
    const settings = "/etc/needrestart/conf.d/mirrorfarm.conf";
    await shell(`echo '# edited' >> ${settings}`);
    await expectReloadOnly(`${RPM} -U /srv/mirrorfarm*.rpm`);
    expect(await shell("mirrorfarm --version")).toBe(manifest.version);
    expect(await shell(`${RPM} --verify mirrorfarm || true`)).toBe(`S.5....T.  c ${settings}`);

    await shell("systemctl restart mirrorfarm");
    await startOnNode1();
    await expectReloadOnly(`${RPM} -U --oldpackage /srv/released.rpm`);
    expect(await shell("mirrorfarm --version")).toBe(LAST_VERSION);
    await expectReloadOnly(`${RPM} -U /srv/mirrorfarm*.rpm`);
    await expectCleanRemoval(`${RPM} -e mirrorfarm`);
    expect(await shell("ls /opt")).not.toContain("mirrorfarm");
  });

  test(
    "no package is installed while a guard of 0.5.0 runs, and a reload replaces it",
    EXTRA,
    async () => {
      await shell("rm -rf /opt/mirrorfarm");
      await copyWithOldNode();
      await shell("/opt/mirrorfarm/install");
      await startOnNode1();
      const before = await until(SURVIVORS);
      const expectRefusal = async (install: string): Promise<void> => {
        expect(await shell(`! (${install}) 2>&1`)).toContain("systemctl restart mirrorfarm");
        expect(await shell(SURVIVORS)).toBe(before);
      };
      await expectRefusal(INSTALL_DEB);
      await expectRefusal(`${RPM} -i /srv/mirrorfarm*.rpm`);
      expect(await shell("mirrorfarm --version")).toBe(LAST_VERSION);
      await expectRefusal(
        "tar -xzf /srv/mirrorfarm*.tar.gz -C /opt/mirrorfarm && /opt/mirrorfarm/install",
      );

      const guard = await shell(GUARD);
      await shell("systemctl reload mirrorfarm");
      await until(`${GUARD} | grep -vxe 0 -e ${guard}`);
      await startOnNode1();
      await expectReloadOnly("/opt/mirrorfarm/install");
      expect(await shell(`readlink /proc/$(pgrep -n -P $(${GUARD}) -f node-agent/main)/exe`)).toBe(
        `/opt/mirrorfarm/releases/${await shell(CURRENT)}/libexec/node`,
      );
    },
  );
});
