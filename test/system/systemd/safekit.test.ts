/** A MariaDB module in the style of SafeKit's templates, operated with the packaged `safekit`. */
// @module-tag extra

import { beforeAll, describe, expect, test } from "vitest";
import { moduleArchive } from "../../site/module-source.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const SAFEKIT = "/opt/mirrorfarm/safekit";
const STATE = "/var/lib/mirrorfarm";

const MYSQL = {
  directories: ["/data/mysql"],
  service: 'boot_delay="1h"',
  elements: `<user><var name="SERVICES" value="mariadb"/></user>
    <errd polltimer="1"><proc name="mariadb" service="yes" class="prim" action="restart"/>
      <proc name="mariadbd" class="prim" action="restart"/></errd>`,
  scripts: {
    postconfig: `systemctl disable $($SAFEBIN/xpathGet "//var[@name='SERVICES']/@value" $SAFEUSERCONF/safeconf.xml)`,
    prestart: "$SAFEUSERBIN/stop_prim STOP WAIT",
    start_prim: `$SAFEBIN/boundcmd 120 systemctl start $SERVICES && $SAFE/safekit printi started ||
      $SAFE/safekit stop -i start_prim`,
    stop_prim:
      '[ "$1" = force ] && exit\nsystemctl stop $SERVICES && $SAFE/safekit printw "stopped in $1"',
  },
};
const SETUP = `install -d -o mysql -g mysql /data/mysql
  printf '[mysqld]\\ndatadir=/data/mysql\\ninnodb_log_file_size=4M\\n' >/etc/mysql/mariadb.conf.d/90-test.cnf
  [ $HOSTNAME = node2 ] || mariadb-install-db --user=mysql --skip-test-db
  systemctl enable mariadb`;

const site = useSite({ disks: ["/data"] });

/** Returns the output and the exit code, as in `PRIM 3`. */
const safekit = (node: string, line: string): Promise<string> =>
  site.on(node, `set +e; output=$(${SAFEKIT} ${line} -m mysql 2>&1); echo "$output" $?`);

/** Runs `safekit -H` on node1, with the credentials that `mirrorfarm login` would have saved there. */
const safekitOnHost = (line: string): Promise<string> => safekit("node1", `-H ${line}`);

const expectState = (node: string, state: string) =>
  eventually(() => safekit(node, `waitstate ${state} --timeout 10`)).toBe("0");

/** With an hour between polls, only the exit watch can notice that the process is gone. */
async function checkProcessWatch(): Promise<void> {
  const xml = `<safe><service mode="light"><user/><errd polltimer="1h">
    <proc name="sleep" argregex="9999" class="both" action="restart"/></errd></service></safe>`;
  const start_both = "echo >>/srv/starts; systemd-run --collect --unit=napper sleep 9999";
  const list = async () => (await site.tryCli("checker ls nap")).stdout;
  const starts = () => site.on("node1", "wc -l </srv/starts");
  const killWhenSettled = async (): Promise<void> => {
    const age = "echo $(($(date +%s) - $(stat -c %Y /srv/starts) > 5))";
    await eventually(list).toMatch(/proc.sleep.*up/);
    await eventually(() => site.on("node1", age)).toBe("1");
    await site.on("node1", "systemctl kill napper");
  };
  await site.install("nap", await moduleArchive(xml, { start_both }), "--nodes node1");
  await site.cli("module start nap");
  await killWhenSettled();
  await eventually(starts).toBe("2");
  await site.cli("checker disable nap proc.sleep --for 1h");
  await killWhenSettled();
  await eventually(list).toMatch(/proc.sleep.*down/);
  expect(await site.tryCli("checker disable nap proc.typo")).toMatchObject({
    code: 4,
    stderr: expect.stringContaining("proc.sleep"),
  });
  expect(await starts()).toBe("2");
}

describe("a SafeKit module", () => {
  beforeAll(async () => {
    await site.onNodes(SETUP);
    const context = await site.on("control", "cat /var/lib/mirrorfarm-server/context.json");
    await site.on("node1", "install -D -m 600 /dev/null ~/.config/mirrorfarm/context.json");
    site.write(
      "node1",
      "/srv/home/.config/mirrorfarm/context.json",
      context.replace("127.0.0.1", site.lab.network.address("control")),
    );
  });

  test("both nodes wait after the first start, until prim and second", async () => {
    await site.install("mysql", MYSQL);
    expect(await site.onNodes("systemctl is-enabled mariadb || true")).toEqual([
      "disabled",
      "disabled",
    ]);
    await site.onNodes(`${SAFEKIT} start -m mysql`);
    await eventually(() => safekitOnHost("'*' state")).toMatch(
      /node1.*WAIT NotReady.*node2.*WAIT NotReady 1$/s,
    );
    expect(await safekit("node1", "prim")).toBe("0");
    expect(await safekitOnHost("node2 second")).toMatch(/ 0$/);
    expect(await safekitOnHost("node2 waitstate SECOND --timeout 90")).toBe("0");
    await expectState("node1", "PRIM");
    expect(await safekit("node1", "state -lq")).toBe("PRIM 3");
    expect(await safekit("node2", "prim")).toMatch(/node1 is primary.* 1$/);
    await site.on("node1", "mariadb -e 'CREATE DATABASE shop; CREATE TABLE shop.t AS SELECT 42'");
  });

  test("a restart leaves the secondary alone, and a stop ends before the peer starts", async () => {
    const scriptLogs = () => site.on("node2", `ls ${STATE}/modules/mysql/log/userlog_*`);
    const before = await scriptLogs();
    expect(await safekit("node1", "restart")).toBe("0");
    await expectState("node1", "PRIM");
    expect(await scriptLogs()).toBe(before);
    expect(await safekit("node1", "stop")).toBe("0");
    await expectState("node2", "ALONE");
    const stopped = await site.on(
      "node1",
      `${SAFEKIT} log -m mysql | grep 'stopped in PRIM' | tail -1`,
    );
    const started = await site.on("node2", `${SAFEKIT} log -A -m mysql | grep -m1 start_prim`);
    expect([started, stopped].sort()).toEqual([expect.stringContaining("stopped in"), started]);
    expect(await site.on("node2", "mariadb -Ne 'SELECT * FROM shop.t'")).toBe("42");
  });

  test("a stale node waits and refuses prim, until the up-to-date node returns", async () => {
    await site.on("node2", "systemctl stop mirrorfarm");
    expect(await safekit("node2", "log")).toContain("stopped in ALONE");
    await safekit("node1", "start");
    await eventually(() => safekit("node1", "prim")).toMatch(/not up to date.* 1$/);
    await eventually(() => safekit("node1", "state")).toBe("WAIT NotReady 1");
    await site.on("node2", "sync -f /; sync -f /data");
    await site.powerOff("node2");
    await site.boot("node2");
    await eventually(() => safekit("node2", "waitstart --timeout 2")).toMatch(
      /WAIT.*boot_delay.* 6$/,
    );
    expect(await safekit("node2", "start")).toBe("0");
    await expectState("node1", "SECOND");
  });

  test("-H suspends errd on the other node", async () => {
    expect(await safekitOnHost("node2 errd off")).toMatch(/ 0$/);
    await eventually(() => safekit("node2", "errd list")).toContain("proc.mariadbd up off");
    expect(await safekit("node1", "get -r usersetting.errd")).toBe("on 0");
  });

  test("only the application's users can use the module's files, and no secret", async () => {
    const script = `set -e
      $SAFE/private/bin/boundcmd 60 $SAFE/modules/tool/bin/launch
      $SAFEUSERBIN/launch
      cat $SAFEUSERCONF/userconfig.xml $SAFE/modules/units.sh $SAFE/package.json`;
    const archive = await moduleArchive('<safe><service mode="light"><user/></service></safe>', {
      confcheck: "runuser -u nobody $SAFEUSERBIN/launch",
      start_both: `runuser -u nobody -- sh -c '${script}'`,
      launch: "id -un >>/tmp/launched",
      report: "su late -c true",
      login: "PASSWORD=correct-horse",
    });
    await site.install("tool", archive, "--nodes node1 --start");
    expect(await site.on("node1", "uniq /tmp/launched")).toBe("nobody");
    const search = `grep -rlsE 'correct-horse|PRIVATE KEY' $(find ${STATE} ${STATE}-public -type f) || true`;
    expect(await site.on("node1", search)).toContain("bin/login");
    expect(await site.on("node1", `runuser -u nobody -- ${search}`)).toBe("");
    const readAs = (user: string) =>
      site.tryOn("node1", `runuser -u ${user} cat ${STATE}-public/modules/tool/bin/launch`);
    await site.on("node1", "useradd late; useradd other");
    await eventually(() => readAs("late")).toMatchObject({ code: 0 });
    expect((await readAs("other")).stderr).toContain("Permission denied");
  });

  test(
    "a unit's process is restarted when it exits, unless its checker is disabled",
    checkProcessWatch,
  );
});
