/** The commands that change a module, against a real control plane with fake agents. */
import { randomBytes } from "node:crypto";
import { describe, expect, test } from "vitest";
import { ok } from "#model/shared/result.ts";
import { changeCluster } from "../../functions/state/change-cluster.ts";
import { shopArchive } from "../../functions/testing/test-agents.ts";
import { FleetRig } from "../apply/testing/fleet-rig.ts";

const OK = { status: 0 };
const mirrorOf = (...paths: string[]): string =>
  `<safe><service mode="mirror"><heart><heartbeat name="default"/></heart><rfs>${paths.map((path) => `<replicated dir="${path}"/>`).join("")}</rfs></service></safe>`;

async function withCluster(): Promise<FleetRig> {
  const rig = await FleetRig.start();
  await rig.cli("cluster create acme node1=10.0.0.11 node2=10.0.0.12");
  return rig;
}

async function withWaitingRollout(content: string): Promise<FleetRig> {
  const rig = await FleetRig.start();
  await rig.agents.addSite("acme", "vip=10.0.0.50");
  for (const name of ["release", "hotfix"]) rig.save(`${name}.safe`, await shopArchive(name));
  await rig.cli("cluster window Mon 02:00-03:00 UTC");
  const line = `rollout start ${content} --name shop --clusters acme --watch 0s --no-wait`;
  expect(await rig.cli(line.replace("~", rig.folder))).toMatchObject(OK);
  return rig;
}

async function finishRollout(rig: FleetRig): Promise<string> {
  await rig.withAgents(rig.cli("module restart shop"));
  await rig.cli("cluster window none");
  rig.nowMs += 61_000;
  await rig.agents.act();
  while (await rig.agents.tick());
  return (await rig.cli("job ls")).out;
}

describe("a waiting rollout", () => {
  test("is shown by status, and skips a cluster whose hotfix it would undo", async () => {
    await using rig = await withWaitingRollout("~/release.safe");
    expect((await rig.cli("status")).out).toMatch(
      /Rollout of shop .*: Waiting for the maintenance window/,
    );
    const installed = await rig.cli(`module install ${rig.folder}/hotfix.safe --name shop`);
    expect(installed.err).toMatch(/rollout_\w+ is waiting to change shop/);
    expect(await finishRollout(rig)).toMatch(
      /Incomplete.*would overwrite bin\/start_prim of version 2/,
    );
    expect(rig.agents.sites.get("acme")?.version).toBe(2);
    expect((await rig.cli("status")).out).not.toContain("WAITING");
  });

  test("continues if the later change concerns something else, and keeps it", async () => {
    await using rig = await withWaitingRollout("~/release.safe");
    await rig.cli("module set shop port=81");
    expect(await finishRollout(rig)).toContain("Succeeded");
    expect((await rig.cli("module show shop")).out).toMatch(/port +81/);
    expect((await rig.cli("events")).out).toMatch(
      /version 3 .*differs from version 2 .* in bin\/start_prim/,
    );
  });

  test("does not set a value that an operator has set since", async () => {
    await using rig = await withWaitingRollout("--set port=82");
    await rig.cli("module set shop port=81");
    expect(await finishRollout(rig)).toContain("would overwrite port of version 2");
  });
});

describe("module set", () => {
  test("names the difference, ignores a repeated default, and restarts on request", async () => {
    await using rig = await FleetRig.start();
    const site = await rig.agents.addSite("acme", "vip=10.0.0.50");
    expect(await rig.cli("module set shop port=81 --dry-run")).toMatchObject({
      writes: [],
      err: "changes from version 1 (by test):\n  port: 80 -> 81",
    });
    expect((await rig.cli("module set shop port=80")).out).toContain("version 1 is unchanged");
    const line = "--json module set shop port=81 vip=10.0.0.51 --restart";
    const { out } = await rig.withAgents(rig.cli(line));
    expect([JSON.parse(out).module.version, site.version]).toEqual([2, 2]);
    expect((await rig.cli("module set shop port=82 --base 1")).err).toContain(
      "since version 1: port: 80 -> 81",
    );
  });

  test("starts from a pending version that another operator has replaced", async () => {
    await using rig = await FleetRig.start();
    await rig.agents.addSite("acme", "vip=10.0.0.50");
    for (const port of [81, 82]) await rig.cli(`module set shop port=${port}`);
    expect((await rig.cli("module set shop port=83 --base 2")).err).toContain(
      "since version 2: port: 81 -> 82",
    );
    expect(await rig.cli("module set shop vip=10.0.0.51 --base 2")).toMatchObject(OK);
    expect((await rig.cli("module set shop port=83 --base 9")).err).toContain(
      "version 9 of shop is not stored, so this might undo a later change of port in version 4",
    );
  });

  test("is named by a rollback that undoes it", async () => {
    await using rig = await FleetRig.start();
    await rig.agents.addSite("acme", "vip=10.0.0.50");
    for (const value of ["port=81", "vip=10.0.0.51"]) await rig.cli(`module set shop ${value}`);
    const undone = /undoes the changes of (port, vip|vip, port) up to version 3/;
    expect((await rig.cli("module rollback shop --dry-run")).out).toMatch(undone);
    expect((await rig.cli("module restart shop --dry-run")).out).not.toContain("undoes");
    await rig.withAgents(rig.cli("module restart shop"));
    expect((await rig.cli("module rollback shop --dry-run")).out).toMatch(undone);
  });

  const LINES = [
    ["app", 2, "specify NAME=VALUE"],
    ["app port", 2, "Expected name=value"],
    ["other vip=", 3, "module other not found"],
    ["app rehersal=on", 1, 'did you mean "rehearsal"?'],
    ["app vip=false", 1, "is not an address"],
    ["app directories=/srv/app,/srv/*", 1, "has a wildcard"],
    ["app directories=/srv/app,/srv/$HOME", 1, "has a variable"],
    ["app directories=/srv/other", 4, "confirm with --drop-path /srv/app"],
    ["app directories=/srv/other --drop-path /srv/app/", 0, "stops replicating /srv/app"],
    ["app start_timeout=1h30min", 0, "start_timeout: 10m -> 90m"],
  ] as const;

  test("refuses a mistake or a dropped path, and reads any duration", async () => {
    await using rig = await withCluster();
    await rig.cli(
      "module create app --template mirror --set hostname= --set services=app --set directories=/srv/app",
    );
    await rig.cli("module set app watch=warn");
    for (const [rest, status, text] of LINES)
      expect.soft(await rig.cli(`module set ${rest}`), rest).toMatchObject({
        status,
        err: expect.stringContaining(text),
      });
  });

  test.each(["podman --set image=localhost/app:1", "qemu", "sqlserver"])(
    "turns rehearsals on in a module of the template %s",
    async (template) => {
      await using rig = await withCluster();
      await rig.cli(`module create app --template ${template}`);
      const { err } = await rig.cli("module set app rehearsal=on standby_sync=on");
      expect(err).toMatch(/rehearsal: off -> on\n {2}standby_sync: off -> on/);
    },
  );
});

describe("a replicated path", () => {
  test("is dropped by an older file only with a confirmation", async () => {
    await using rig = await withCluster();
    rig.save("shop/conf/userconfig.xml", mirrorOf("/srv/shop"));
    const file = "clusters: {acme: {modules: {shop: {file: shop}}}}";
    await rig.apply(file);
    const add = "module path add shop /srv/uploads --data-from node1";
    expect(await rig.cli(add)).toMatchObject(OK);
    const install = `module install ${rig.folder}/shop`;
    expect(await rig.apply(file)).toMatchObject({
      status: 4,
      writes: [],
      out: expect.stringContaining("stops replicating /srv/uploads"),
    });
    expect((await rig.cli(install)).status).toBe(4);
    const answering = (answer: string) => ({ isInteractive: true, ask: async () => answer });
    expect((await rig.cli(install, answering("n"))).status).toBe(1);
    expect((await rig.cli("module path remove shop /srv/uploads")).status).toBe(2);
    expect((await rig.cli("module path remove shop /srv/none --yes")).err).toContain("not among");
    expect((await rig.cli(add)).out).toContain("version 2 ");
    for (const drop of [
      () => rig.apply(file, "--yes --drop-path /srv/uploads"),
      () => rig.cli(install, answering("y")),
      () => rig.cli("module path remove shop /srv/uploads --yes"),
    ]) {
      await rig.cli(add);
      expect(await drop()).toMatchObject({
        status: 0,
        all: expect.stringContaining("stops replicating /srv/uploads"),
      });
    }
  });

  const withFile = (rig: FleetRig, ...paths: string[]): string => {
    rig.save("shop/conf/userconfig.xml", mirrorOf(...paths));
    return `module install ${rig.folder}/shop`;
  };
  const dropped = (path: string) => ({
    status: 0,
    all: expect.stringContaining(`stops replicating ${path}`),
  });

  test("is dropped by a script whose own file or list had it, unless a terminal can ask", async () => {
    await using rig = await withCluster();
    await rig.cli(withFile(rig, "/srv/shop", "/srv/first"));
    await rig.cli(withFile(rig, "/srv/shop", "/srv/first", "/srv/second"));
    const line = withFile(rig, "/srv/shop", "/srv/second");
    expect((await rig.cli(line, { isInteractive: true, ask: async () => "n" })).status).toBe(1);
    expect(await rig.cli(line)).toMatchObject(dropped("/srv/first"));
    withFile(rig, "/srv/shop");
    const file = "clusters: {acme: {modules: {shop: {file: shop}}}}";
    expect(await rig.apply(file)).toMatchObject(dropped("/srv/second"));

    const create = "module create app --template mirror --set hostname= --set services=app --set";
    for (const list of ["/srv/a", "/srv/a,/srv/b"]) await rig.cli(`${create} directories=${list}`);
    await rig.cli("module path add app /srv/added --data-from node1");
    await rig.cli(`${create} watch=warn`);
    expect(await rig.cli(`${create} directories=/srv/a`)).toMatchObject({
      status: 4,
      err: expect.stringMatching(/confirm with --drop-path \/srv\/added\)$/),
    });
    expect(await rig.cli(`${create} directories=/srv/a,/srv/added`)).toMatchObject(
      dropped("/srv/b"),
    );
  });

  test("that another user's file has added stays protected after the history has lost that version", async () => {
    await using rig = await withCluster();
    const bob = (await rig.cli("key create bob --role admin")).out;
    await rig.cli(withFile(rig, "/srv/shop"));
    await rig.cli(withFile(rig, "/srv/shop", "/srv/bob"), {}, bob);
    for (let round = 0; round < 11; round += 1) {
      rig.save("shop/notes", `${round}`);
      expect(await rig.cli(`module install ${rig.folder}/shop`)).toMatchObject(OK);
    }
    const line = withFile(rig, "/srv/shop");
    expect((await rig.cli(line)).status).toBe(4);
    expect(await rig.cli(line, {}, bob)).toMatchObject(dropped("/srv/bob"));
  });

  test("of a module that 0.5.0 has stored is protected if an earlier version lacks it", async () => {
    await using rig = await withCluster();
    await rig.cli(withFile(rig, "/srv/shop", "/srv/first"));
    await rig.cli("module path add shop /srv/added --data-from node1");
    await changeCluster(rig.agents.cp, "acme", (cluster) => {
      if (cluster === null) throw new Error("the cluster is missing");
      const versions = cluster.versions?.map(({ moduleId, highest, pending, earlier }) => ({
        moduleId,
        highest,
        pending,
        earlier,
      }));
      return ok({ ...cluster, versions });
    });
    expect((await rig.cli(withFile(rig, "/srv/shop", "/srv/first"))).status).toBe(4);
    expect(await rig.cli(withFile(rig, "/srv/shop", "/srv/added"))).toMatchObject(
      dropped("/srv/first"),
    );
    expect((await rig.cli(withFile(rig, "/srv/shop"))).status).toBe(4);
  });

  test("follows a single value without a confirmation, as in the upgrade of a database", async () => {
    await using rig = await withCluster();
    for (const values of ["", " --set cpus=1"])
      await rig.cli(`module create vm --template qemu${values}`);
    expect(await rig.cli("module create vm --template qemu --set data=/srv/new")).toMatchObject({
      status: 0,
      err: expect.stringContaining("stops replicating /srv/vm"),
    });
  });
});

test("a module of several pieces is installed whole", async () => {
  await using rig = await withCluster();
  const content = randomBytes(7.5 * 1_048_576);
  rig.save("big/conf/userconfig.xml", mirrorOf("/srv/big"));
  rig.save("big/data.bin", content);
  expect(await rig.cli(`module install ${rig.folder}/big`)).toMatchObject(OK);
  expect(await rig.cli(`module diff big ${rig.folder}/big --exit-code`)).toMatchObject(OK);
});
