/** Follows the guides on one site, as an operator of the example module. The tests build on each other. */
// @module-tag extra

import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { Guide, joinLines } from "../../site/guide.ts";
import { installPackages } from "../../site/packages.ts";
import { eventually, useSite } from "../../site/use-site.ts";

const PUBLISH_UPGRADE = readFileSync(new URL("ready-modules/publish-upgrade.sh", import.meta.url));
const NOTE = "written on node1";

/** Answers a command's prompt in advance, because a test has no terminal. */
const confirming = (command: string, name: string) => ({
  [command]: `${command} --yes --confirm ${name}`,
});

describe("the guides", () => {
  const site = useSite();
  const guide = (name: string, replacements = {}) => new Guide(site, name, replacements);
  const get = (address: string) => site.on("client", `curl -fsS --max-time 2 http://${address}/`);
  const readNotes = () => get("10.77.0.50:8080");

  async function expectProtected(primary: string): Promise<void> {
    await site.cli(`module wait notes --node ${primary} --state PRIM --health Protected`);
    await eventually(readNotes).toBe(NOTE);
  }

  test("the example module keeps a note through a switchover", async () => {
    const example = guide("write-a-module");
    await example.follow("1. Install the application");
    await site.on("node2", "echo older >/srv/notes/draft");
    await example.follow("2. Write the configuration");
    await example.follow("3. Write the scripts");
    await example.follow("4. Install the module");
    await example.follow("5. Test it");
    await expectProtected("node2");
    await eventually(() => site.cli("status")).toContain("node1 connects to 10.77.0.50 port 8080");
  });

  test("a file that the first start set aside is restored", async () => {
    const sets = await site.cli("replication aside ls notes");
    await guide("operate", {
      ...confirming("aside purge notes", "notes"),
      "3fa81c20": /\b[0-9a-f]{8}/.exec(sets)?.[0],
    }).follow("Manage set-aside files");
    expect(await site.on("node2", "find /root/found -name draft -exec cat {} +")).toBe("older");
  });

  test("a new machine replaces a primary that has lost power", async () => {
    await site.powerOff("node2");
    await eventually(readNotes).toBe(NOTE);
    await site.replaceMachine("node2");
    await guide("write-a-module").follow("1. Install the application", "node2");
    const nodes = guide("operate", confirming("node replace node2", "node2"));
    await site.join(await nodes.follow("Replace a node"));
    await expectProtected("node1");
    await guide("operate").follow("Switch over");
    await expectProtected("node2");
    expect(await guide("alerts").follow("Measure availability")).toContain(
      "node2 became unreachable",
    );
  });

  test("routine operations end Protected", async () => {
    const operate = guide("operate");
    await eventually(() => operate.follow("Check failover readiness")).toContain(
      "would work right now",
    );
    await operate.follow("Stop and start");
    await expectProtected("node2");
    await operate.follow("Suspend automatic actions");
    await site.cli("module maintenance off notes");
    await site.cli("checker enable notes http.web");
    expect(await operate.follow("Change the timer profile")).toMatch(/node2 +tolerant/);
    await site.cli("cluster timers default");
    await site.cli("module switch notes");
    await expectProtected("node1");
  });

  test("the secondary's copy is held, resynced and verified", async () => {
    const data = guide("operate", confirming("resync notes", "notes"));
    await site.on("node1", "echo good >/srv/notes/ledger; sync /srv/notes/ledger");
    await site.on(
      "node1",
      "unshare -m sh -ec 'umount -l /srv/notes; echo evil >/srv/notes/ledger'",
    );
    await data.follow("Repair a difference");
    expect(await site.on("node1", "cat /srv/notes/ledger")).toBe("good");
    for (const node of ["node1", "node2"])
      await site.cli(`replication aside purge notes --node ${node} --yes --confirm notes`);
    for (const heading of ["Back up from the secondary", "Replace a whole copy"]) {
      await data.follow(heading);
      await expectProtected("node1");
    }
    await site.cli("module stop notes --node node2");
    await site.on("node2", "touch /srv/notes/unwanted");
    await data.follow("Discard instead");
    await expectProtected("node1");
    expect(await site.on("node2", "find /srv /var/lib/mirrorfarm -name unwanted")).toBe("");
    expect(await data.follow("Verify the copies")).toContain("both copies are equal");
  });

  test("a version is applied and rolled back", async () => {
    await site.on(
      "control",
      "cd; echo 'echo second version' >>notes/bin/start_prim; mirrorfarm module package notes",
    );
    await guide("write-a-module").follow("Apply a version");
    expect(await guide("troubleshooting").follow("Module logs")).toContain(
      "start_prim | second version",
    );
    expect(await guide("write-a-module").follow("Roll back")).toContain("Version 1 is active");
    await expectProtected("node1");
  });

  test("node1 is primary again after a drill, and after a drain", async () => {
    const fleet = guide("fleet");
    expect(await fleet.follow("Run a fleet")).toContain("1 cluster: 1 Protected");
    for (const heading of ["Test a failover", "Drain a node"]) {
      await fleet.follow(heading);
      await expectProtected("node1");
    }
  });

  test("force-primary makes an outdated copy serve", async () => {
    await site.cli("module stop notes --node node2");
    await site.cli("module stop notes --node node1");
    await site.cli("module start notes --node node2 --no-wait");
    await site.cli("module wait notes --node node2 --state WAIT");
    await guide("operate", confirming("force-primary notes", "notes")).follow("Force a primary");
    await site.cli("module start notes");
    await expectProtected("node2");
  });

  test("the logs explain a start that fails", async () => {
    await site.on("node2", "chmod -x /usr/local/bin/notes");
    expect((await site.tryCli("module restart notes --node node2")).code).toBe(1);
    expect(await guide("troubleshooting").follow("The application does not start")).toContain(
      "unable to start /usr/local/bin/notes",
    );
    await site.on("node2", "chmod +x /usr/local/bin/notes");
    await site.cli("module wait notes --node node1 --state PRIM");
    await site.cli("module start notes");
    await expectProtected("node1");
  });

  test("a farm responds at its shared address", async () => {
    await installPackages(site, ["nginx"]);
    const farm = guide("farm");
    await farm.follow("Install the module");
    expect(await farm.follow("Use a load balancer")).toBe("200");
    await farm.follow("Share one address");
    await farm.follow("Take a node out of service");
    await eventually(() => get("10.77.0.51")).toContain("nginx");
    await site.cli("module stop web");
  });

  test("a patch upgrades both nodes", async () => {
    for (const { name } of site.nodes) site.write(name, "/srv/publish-upgrade", PUBLISH_UPGRADE);
    const versions = await site.onNodes("bash /srv/publish-upgrade hostname");
    await guide("upgrade").follow("Patch a cluster");
    expect(await site.onNodes("dpkg-query --show hostname | cut -f 2")).toEqual(versions);
    await expectProtected("node2");
  });

  test("a module from a template runs a unit, and receives a secret", async () => {
    for (const { name } of site.nodes)
      await site.addUnit(name, "shop", "ExecStart=python3 -m http.server -d /srv/shop 8081");
    await site.on("node1", "mkdir /srv/shop; echo open >/srv/shop/index.html");
    const writing = guide("write-a-module", { "10.0.0.50": "10.0.0.52" });
    await writing.follow("Write a module");
    await eventually(() => get("10.77.0.52:8081")).toBe("open");
    await site.on(
      "control",
      `cd ~/shop
      sed -i '/<safe>/a <parameter name="db_password" type="secret"/>
        /<user/a <var name="DB_PASSWORD" value="%db_password%"/>' conf/userconfig.xml
      sed -i '1a echo "$DB_PASSWORD" >/run/received' bin/start_prim`,
    );
    await writing.follow("Secrets");
    await site.cli("module restart shop");
    expect(await site.on("node1", "cat /run/received")).toBe("Tr%ub%4dor");
  });

  test("a control plane is restored with its accounts, and then rebuilt from the nodes", async (context) => {
    context.skip(!site.isSelfHosted);
    const hosting = guide("self-host");
    await guide("access").follow("Users and roles");
    await guide("access").follow("API keys");
    await hosting.follow("Host the control plane");
    await guide("self-host", { "server restore": "server restore --force" }).follow(
      "Back up and restore",
    );
    expect(await site.cli("user ls")).toContain("bob");
    expect(await site.cli("key ls")).toMatch(/\bci\b/);
    await expectProtected("node2");

    await site.powerOff("control");
    await site.replaceMachine("control");
    await site.installPackage("control");
    for (const { node, line } of joinLines(await hosting.follow("Recover without a backup")))
      await site.on(node, line);
    await expectProtected("node2");
  });

  test("a further node gets a join line", async () => {
    expect(await guide("operate").follow("Join with a token")).toMatch(/^f=.* node3$/m);
  });
});
