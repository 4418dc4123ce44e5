/** `protect` builds an empty standby, which then follows the application and rehearses it. The tests build on each other. */
// @module-tag extra
import { stripVTControlCharacters } from "node:util";
import { describe, expect, test } from "vitest";
import { EXTRA, extraUnless } from "#model/testing/length.ts";
import { installOnPrimary, serveRepository, WITHOUT_SOURCES } from "../../site/apt-repository.ts";
import { appendOnlyTarget } from "../../site/backups.ts";
import { Guide } from "../../site/guide.ts";
import { followRemedy } from "../../site/remedy.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const PROTECT = "protect shop nginx --vip 10.77.0.50 --yes";
const LIBRARY = "/usr/local/lib/python3.11/dist-packages/shoplib.py";
const DROP_IN = "/etc/systemd/system/shop.service.d/override.conf";
const PROGRAM = `#!/usr/bin/python3
import http.server, socket, shoplib
log = open("/var/log/shop/shop.log", "a")
socket.gethostbyname("localhost")
http.server.test(http.server.SimpleHTTPRequestHandler, port=9000, bind="127.0.0.1")
`;
const SET_UP = `useradd --system --uid 701 shop; install -d -o shop /var/log/shop /var/lib/shop
  mkdir -p /var/log/nginx/shop ${LIBRARY.replace(/\/[^/]*$/, "")}; touch ${LIBRARY}; chmod +x /usr/local/bin/shop
  printf '#!/bin/sh\\necho 1 >/var/lib/shop/release\\n' | install /dev/stdin /usr/local/bin/shop-migrate
  echo 10.77.0.20 erp >>/etc/hosts
  echo first >/var/lib/shop/order
  echo 'server { listen 8080; access_log /var/log/nginx/shop/access.log; location / { proxy_pass http://127.0.0.1:9000; } }' >/etc/nginx/conf.d/shop.conf
  echo '* * * * * root hostname >>/var/lib/shop/invoices || date >>/tmp/on-standby' >/etc/cron.d/shop
  systemctl enable --now shop; systemctl restart nginx`;

const ADD_RESET = "echo '* * * * * root rm /var/lib/shop/order' >/etc/cron.d/reset";
/** Neither job names the application. */
const ADD_PURGES = `echo '* * * * * root cd /var/lib && rm sho*/order' >/etc/cron.d/purge
  printf '[Service]\\nWorkingDirectory=/var/lib\\nExecStart=/bin/sh -c "touch /tmp/purged; rm -f sho*/order"\\n' >/etc/systemd/system/purge.service
  printf '[Timer]\\nOnCalendar=*:*:0/2\\nAccuracySec=1ms\\n' >/etc/systemd/system/purge.timer
  systemctl daemon-reload; systemctl start purge.timer`;

const site = useSite();
const get = (path: string) => site.on("client", `curl -fsS --max-time 2 10.77.0.50:8080/${path}`);
const doctor = async () => (await site.tryCli("doctor --quiet")).stdout;
const differences = () => site.cli("module sync shop --dry-run 2>/dev/null");
const crontab = (node: string) => site.on(node, "crontab -u shop -l || true");
const laterJob = (word: string) => `* * * * * echo ${word} >/var/lib/shop/later`;
const leftovers = () =>
  site.on(
    "node2",
    "ls /run | grep rehearsal || true; pgrep -a nginx || true; grep view /proc/mounts || true",
  );

test("a version that no repository offers is found before anything stops", async () => {
  await installOnPrimary(site, ["nginx", "cron"]);
  site.write("node1", "/usr/local/bin/shop", PROGRAM);
  await site.addUnit(
    ...(["node1", "shop", "User=shop", "WorkingDirectory=/var/lib/shop"] as const),
    ...["ExecStartPre=/usr/local/bin/shop-migrate", "ExecStart=/usr/local/bin/shop"],
  );
  await site.on("node1", SET_UP);
  const started = await site.on("node1", "systemctl show -P InvocationID shop nginx");
  await site.on("control", "cd /srv/repository; sed -i '/^Package: nginx$/,/^$/d' Packages");
  expect(await site.tryCli(PROTECT)).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(
      /no repository offers nginx=\S+ Run apt-get update && apt-get install/,
    ),
  });
  expect(await site.on("node1", "systemctl show -P InvocationID shop nginx")).toBe(started);
  await serveRepository(site, []);
});

test(
  "a standby's job that cannot be paused blocks the plan if it names the data",
  EXTRA,
  async () => {
    const program = "#!/usr/bin/python3\nimport shutil; shutil.rmtree('/var/lib/shop')\n";
    site.write("node2", "/etc/cron.daily/reset", program);
    await site.on("node2", "chmod +x /etc/cron.daily/reset");
    const { code, stdout, stderr } = await site.tryCli(PROTECT);
    await site.on("node2", "rm /etc/cron.daily/reset");
    expect(stdout + stderr).toContain("only node2 has /etc/cron.daily/reset");
    expect(code).not.toBe(0);
  },
);

test("protect installs the application on the empty node without starting it, and rehearses it", async () => {
  await site.on("node2", `mkdir -p /etc/cron.d; ${ADD_RESET}`);
  const { code, stdout, stderr } = await site.tryCli(PROTECT);
  if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(stdout, stderr);
  expect([code, stderr]).toEqual([
    0,
    expect.stringContaining("In a rehearsal on node2, shop started in"),
  ]);
  expect(stdout).toMatch(/Added to node2\n.*nginx +install .*\/var\/log\/nginx\/shop +create/s);
  expect(stdout).toContain("only node2 has cron jobs in /etc/cron.d/reset");
  expect(stdout.split("\n").filter((line) => line.length > 100)).toEqual([]);
  expect(site.journal("node2")).not.toMatch(/systemd\[1\]: Start\w+ (nginx|shop)/);
  expect(await leftovers()).toBe("");
  expect(stdout).toMatch(/Other differences between the nodes\n.*settings \(\d+\) .*\/etc\/hosts/s);
});

test("the node's settings are named, and follow only with --all", async () => {
  await eventually(doctor).toContain("A failover of shop is uncertain");
  const open = await differences();
  if (process.env["MIRRORFARM_TRANSCRIPT"]) console.log(open);
  expect(open).toContain("/etc/hosts differs (--all)");
  expect(await site.on("node2", "cat /etc/hosts")).not.toContain("erp");
  await site.cli("module sync shop --all");
  expect(await site.on("node2", "cat /etc/hosts")).toBe(
    "127.0.0.1 localhost node2\n10.77.0.20 erp",
  );
  await eventually(differences).toBe("node2: 0 differences from node1");
  await site.cli("rehearse shop");
  await eventually(doctor).toContain("A failover of shop would work right now.");
});

test("status names the standby's held job until it is deleted", async () => {
  await eventually(() => site.cli("status")).toContain("held cron jobs in /etc/cron.d/reset");
  await site.on("node2", "rm /etc/cron.d/reset");
  await eventually(() => site.cli("status")).not.toContain("held cron jobs");
});

test("on a terminal, status and doctor show only the verdict and what needs attention", async () => {
  const shown = async (command: string) =>
    stripVTControlCharacters(
      await site.on("control", `script -qec 'mirrorfarm ${command}' /dev/null`),
    );
  const status = await shown("status");
  expect(status).toMatch(/^shop +Protected.*^shop: no backups/ms);
  expect(status).not.toContain("EPOCH");
  expect(await shown("status --verbose")).toContain("EPOCH");
  const verdict = await shown("doctor");
  expect(verdict).toMatch(/^A failover of shop would work.*has no backups.*no channel/s);
  expect(verdict.split("\n").length).toBeLessThan(
    (await shown("doctor --verbose")).split("\n").length / 2,
  );
});

test("a command in the copy sees today's data, and changes and reaches nothing", async () => {
  await site.on("node1", "echo second >/var/lib/shop/order");
  const guide = new Guide(site, "standby");
  expect(await guide.follow("Rehearse a module")).toContain("started in");
  expect(await guide.follow("Run a command in the copy")).toContain("second");
  await site.on(
    "node2",
    `nft 'table inet count { chain output { type filter hook output priority 0; tcp dport 8000 counter; }; }'`,
  );
  const script = `rm -r /var/lib/shop/* /usr/local/bin/shop; ! curl -sm 2 10.77.0.10:8000 && ! mknod /dev/disk b 7 0 &&
    ! grep -rl PRIVATE /var/lib/mirrorfarm && exit 42`;
  expect(await site.tryOn("node2", `mirrorfarm rehearse shop -- sh -c '${script}'`)).toMatchObject({
    code: 42,
  });
  expect(await site.on("node2", "nft list table inet count")).toContain("packets 0");
  expect(await site.onNodes("test -x /usr/local/bin/shop; cat /var/lib/shop/order")).toEqual([
    "second",
    "second",
  ]);
  expect(await leftovers()).toBe("");
  expect((await site.module("shop").view()).health).toBe("Protected");
});

test("a rehearsal of a backup has that time's data, and leaves no copy", EXTRA, async () => {
  expect((await site.tryCli("rehearse shop --at latest")).stdout).toContain("has no backups");
  await site.cli(`backup enable shop --to ${await appendOnlyTarget(site)}/shop --append-only`);
  await site.cli("backup now shop");
  await site.on("node1", "echo third >/var/lib/shop/order; sync /var/lib/shop/order");
  expect(await new Guide(site, "standby").follow("Rehearse a backup")).toMatch(
    /started in .*Source: Backup/,
  );
  const command = "curl -s 10.77.0.50:8080/order";
  expect(await site.on("node2", `mirrorfarm rehearse shop --at 0s -- ${command}`)).toBe("second");
  expect((await site.tryCli("rehearse shop --at 1d")).stdout).toContain("there is no backup up to");
  expect(await get("order")).toBe("third");
  await site.on("node2", "test ! -e /var/lib/mirrorfarm/rehearsal-backup");
  await site.cli("backup disable shop --yes --confirm shop");
});

describe("a rehearsal fails if the standby has", () => {
  const aside = (path: string) => [`mv ${path} ${path}.away`, `mv ${path}.away ${path}`];
  const dropIn = (line: string) => [
    `printf '[Service]\\n${line}\\n' >${DROP_IN}; systemctl daemon-reload`,
    `rm ${DROP_IN}; systemctl daemon-reload`,
  ];
  const FAULTS = [
    ["no log directory", ...aside("/var/log/nginx/shop"), "/var/log/nginx/shop/access.log"],
    [
      "a log directory of another owner",
      "chown root /var/log/shop",
      "chown shop /var/log/shop",
      "Permission denied",
    ],
    ["no helper program", ...aside("/usr/local/bin/shop-migrate"), "shop-migrate"],
    [
      "a program that is not executable",
      "chmod -x /usr/local/bin/shop",
      "chmod +x /usr/local/bin/shop",
      "Permission denied",
    ],
    ["no library", ...aside(LIBRARY), "No module named 'shoplib'"],
    ["a damaged package", ...aside("/usr/sbin/nginx"), "/usr/sbin/nginx"],
    ["a wrong drop-in", ...dropIn("EnvironmentFile=/etc/shop.env"), "environment files"],
    ["no account", "usermod -l other shop", "usermod -l shop other", "user credentials"],
    ["a masked unit", "systemctl mask nginx", "systemctl unmask nginx", "masked"],
    [
      "another service on the port",
      "systemd-run --unit=other python3 -m http.server 8080; cp /run/systemd/transient/other.service /etc/systemd/system",
      "systemctl stop other; rm /etc/systemd/system/other.service",
      "Address already in use",
    ],
  ];
  for (const [index, [name = "", cause = "", repair = "", error = ""]] of FAULTS.entries()) {
    test(name, extraUnless(index === 0), async () => {
      await site.on("node2", cause);
      const result = await site.tryCli("rehearse shop");
      await site.on("node2", repair);
      expect(result).toMatchObject({ code: 1, stdout: expect.stringContaining(error) });
    });
  }
});

test("a failed rehearsal fails doctor, until its remedy has passed", async () => {
  await eventually(doctor).toMatch(/red +rehearsal failed on node2/);
  expect((await site.module("shop").view()).health).toBe("Unprotected");
  await followRemedy(site, /did not start/);
  await site.waitForHealth("shop", "Protected");
});

test("status names what a release has changed, and its remedy sets the standby's files aside", async () => {
  await site.on(
    "node1",
    `sed -i 's/echo 1/echo $RELEASE/' /usr/local/bin/shop-migrate
    printf '[Service]\\nEnvironment=RELEASE=2\\n' >${DROP_IN}; systemctl daemon-reload; systemctl restart shop`,
  );
  await eventually(doctor).toMatch(
    /red +standby differs on node2: .*shop-migrate differs.*override.conf is missing/,
  );
  expect((await site.module("shop").view()).health).toBe("Unprotected");
  expect(await new Guide(site, "standby").follow("After a release")).toContain(
    "shop-migrate differs",
  );
  expect(
    await site.on("node2", "cat /var/lib/mirrorfarm/modules/shop/aside/*/*/shop-migrate"),
  ).toContain("echo 1");
  await eventually(() => site.cli("replication aside ls shop")).toContain(
    "/usr/local/bin/shop-migrate",
  );
  await eventually(doctor).toMatch(/A failover of shop to node\d is not tried/);
  expect((await site.tryCli("doctor")).code).toBe(0);
});

test("a sync removes a file that it has installed, and no other", EXTRA, async () => {
  const [ours, theirs] = ["ours.conf", "theirs.conf"].map((name) =>
    DROP_IN.replace("override.conf", name),
  );
  await site.on("node2", `touch ${theirs}`);
  await site.on("node1", `echo '[Service]' >${ours}; systemctl daemon-reload`);
  await followRemedy(site, /ours.conf is missing/);
  await site.on("node1", `rm ${ours}; systemctl daemon-reload`);
  await followRemedy(site, /ours.conf is obsolete/);
  await site.on("node2", `test ! -e ${ours}; test -e ${theirs}`);
  await site.cli(`module sync shop --path ${theirs}`);
  await site.on("node2", `test ! -e ${theirs}`);
});

test("the remedy keeps a release that only the former primary has", EXTRA, async () => {
  await site.on("node1", "echo '# fixed' >>/usr/local/bin/shop-migrate");
  await site.cli("module switch shop");
  await eventually(() => site.cli("status")).toMatch(/is newer.*switch back first/);
  expect(await site.cli("module sync shop --all")).toContain("Still open");
  await followRemedy(site, /differs from node2: .* is newer/);
  expect(await site.onNodes("tail -1 /usr/local/bin/shop-migrate")).toEqual(["# fixed", "# fixed"]);
});

test("a power cut ends a rehearsal, and the new release serves with its cron jobs", async () => {
  await site.on("node2", `${ADD_RESET}; ${ADD_PURGES}`);
  await eventually(() => site.cli("status")).toContain("purge.timer were written on the standby");
  await site.on("node2", "rm -f /tmp/purged");
  await eventually(() => site.on("node2", "ls /tmp")).toContain("purged");
  for (const word of ["replaced", "added"]) {
    await site.on("node1", `echo '${laterJob(word)}' | crontab -u shop -; sync -f /srv`);
    await eventually(() => crontab("node2")).toBe(`#mirrorfarm-shop# ${laterJob(word)}`);
  }
  expect(await crontab("node1")).toBe(laterJob("added"));
  const visit = site.tryOn("node2", "mirrorfarm rehearse shop -- sleep 600");
  await eventually(() => site.on("node2", "pgrep -x sleep -a || true")).toContain("600");
  await site.powerOff("node1");
  await eventually(() => get("release")).toBe("2");
  expect(await visit).toMatchObject({ stderr: expect.stringContaining("The copy ended early") });
  await site.on("node2", "rm -f /var/lib/shop/later");
  await eventually(() => get("later")).toBe("added");
  await eventually(() => get("invoices")).toContain("node2");
  await site.on("node2", "test ! -e /tmp/on-standby");
  expect(await crontab("node2")).toBe(laterJob("added"));
});

test("the standby's own jobs have not run on the live data, and doctor names them", async () => {
  expect(await get("order")).not.toBe("");
  const { stdout } = await site.tryCli("doctor");
  expect(stdout).toContain("held cron jobs in /etc/cron.d/reset");
  expect(stdout).toContain("/etc/cron.d/purge, /etc/systemd/system/purge.timer");
});

test("a node that has crashed while it served starts cron without the application's jobs", async () => {
  await site.boot("node1");
  expect(await site.on("node1", "journalctl -b -u cron -u mirrorfarm-jobs-shop")).toMatch(
    /^(?:(?!Started cron).)*Finished .*Stop the cron jobs of shop.*Started cron/s,
  );
  expect(await crontab("node1")).toBe(`#mirrorfarm-shop# ${laterJob("added")}`);
});

test(
  "a replaced machine gets the application by itself, and the jobs of the old one stay",
  EXTRA,
  async () => {
    await site.replaceMachine("node1");
    await site.installPackage("node1");
    await site.on("node1", WITHOUT_SOURCES);
    await site.join(await site.cli("node replace node1 --yes --confirm node1 2>&1"));
    await site.cli("module wait shop --health Protected --timeout 3m");
    await site.cli("rehearse shop");
    await eventually(() => crontab("node1")).toContain("echo added");
  },
);

test("after the module's removal, its jobs run on the node with the data", EXTRA, async () => {
  await site.cli("module uninstall shop --yes --confirm shop");
  const jobs = (node: string) => site.on(node, "grep -h invoices /etc/cron.d/*");
  expect(await jobs("node2")).toMatch(/^\* /);
  expect(await jobs("node1")).toMatch(/^#mirrorfarm-shop# /);
  expect(await site.on("node2", "cat /etc/cron.d/reset")).toContain("held by");
  expect(await site.on("node2", "cat /etc/cron.d/purge")).not.toContain("mirrorfarm");
});
