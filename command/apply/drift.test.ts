/** Everything that a fleet file says is done or reported, and an old export undoes nothing. */
import { describe, expect, test } from "vitest";
import { saveSettings } from "../../functions/operations/backups/backup-settings.ts";
import { FleetRig } from "./testing/fleet-rig.ts";

const UNCHANGED = { status: 0, out: "no differences", writes: [] };
const CONFIRMING = {
  isInteractive: true,
  ask: async (question: string) => /Type (\w+)/.exec(question)?.[1] ?? "y",
};
const FLEET = `clusters:
  acme:
    networks: [default, backup]
    nodes: {node1: 10.0.0.11, node2: 10.0.0.12, node3: 10.0.0.13, spare: 10.0.0.14}
    maintenanceWindow: Sat 02:00-05:00 UTC
    backupTarget: {url: /backups}
    channels: {chat: {kind: slack, url: {env: SLACK_URL}}}
    users: {bob: admin}
    groups: {dba: admin}
    modules:
      web: {template: nginx, discover: false, nodes: [node1, node2, node3]}
      app:
        template: podman
        nodes: [node1, node2]
        values: {image: "localhost/app:1", vip: 10.0.0.50, options: -e DB_PASSWORD=hunter22, ports: [80]}
users: {ann: admin, eve: admin}
channels: {all: {kind: slack, url: {env: SLACK_URL}}}
`;

async function start(): Promise<FleetRig> {
  const rig = await FleetRig.start();
  await rig.cli(
    `provider set ${rig.environment["MIRRORFARM_URL"]} --client-id a --group ops:viewer`,
  );
  const applied = await rig.apply(FLEET);
  expect(applied.status, applied.all).toBe(0);
  expect(applied.all).not.toContain("hunter22");
  await saveSettings(rig.agents.cp, "acme", "app", {
    moduleId: "app",
    repository: { url: "/backups/app", key: "recovery-key" },
    everyMs: 3_600_000,
    keep: "30",
    isAppendOnly: false,
    enabledAtMs: 1,
  });
  return rig;
}

const acme = (body: string): string => `clusters: {acme: {${body}}}`;
const values = (body: string): string => acme(`modules: {app: {values: {${body}}}}`);

describe("false", () => {
  test("takes away a window, a target, a role and a value", async () => {
    await using rig = await start();
    for (const [file, line] of [
      [acme("maintenanceWindow: false"), "02:00-05:00 UTC -> (none)"],
      [acme("backupTarget: false"), "url: /backups -> (none)"],
      [acme("users: {bob: false, nobody: false}"), "acme: admin -> (none)"],
      [acme("groups: {dba: false}"), "acme: admin -> (none)"],
      ["users: {eve: false}", "all clusters: admin -> (none)"],
      [values("vip: false"), 'vip: 10.0.0.50 -> ""'],
      [values("ports: False"), 'ports: 80 -> ""'],
      [values("watch: false"), "watch: alert -> off"],
      [values("rehearsal: TRUE"), "rehearsal: off -> on"],
    ] as const) {
      expect(await rig.apply(file), file).toMatchObject({
        status: 0,
        out: expect.stringContaining(line),
      });
      expect(await rig.apply(file, "--dry-run"), file).toMatchObject(UNCHANGED);
    }
    expect((await rig.cli("user ls")).out.match(/admin/g)).toHaveLength(1);
    expect((await rig.apply("users: {ann: false}")).err).toContain("the last admin");
    expect((await rig.apply(acme("users: {ann: false}"))).err).toContain("ann is still admin here");
  });

  test("is drift, with the command that ends it, where apply would have to delete", async () => {
    await using rig = await start();
    for (const file of [
      acme("channels: {chat: false}"),
      "channels: {all: false}",
      acme("modules: {app: {backup: false}}"),
      acme("modules: {web: {nodes: [node1, node2]}}"),
      acme("modules: {web: false}"),
    ]) {
      const { status, out } = await rig.apply(file, "--dry-run");
      expect(status, file).toBe(10);
      expect(await rig.apply(file), file).toMatchObject({ out, writes: [] });
      const command = /^- .*waits for mirrorfarm (.*)\)$/.exec(out)?.[1] ?? "";
      const ended = await rig.cli(command, CONFIRMING);
      expect(ended.status, ended.all).toBe(0);
      expect(await rig.apply(file, "--dry-run"), file).toMatchObject(UNCHANGED);
    }
    expect((await rig.apply(acme("networks: [default]"), "--dry-run")).out).toContain(
      "- acme: network backup",
    );
  });

  test("leaves a retention as it is, because the default may delete backups, and an age is read like any duration", async () => {
    await using rig = await start();
    const plan = async (backup: string): Promise<string> =>
      (await rig.apply(acme(`modules: {app: {backup: {${backup}}}}`), "--dry-run")).all;
    expect(await rig.apply(acme("modules: {app: {backup: {keep: false}}}"))).toMatchObject({
      out: "- acme: retention 30 of app (waits for mirrorfarm --cluster acme backup enable app --keep 24h,daily=30)",
      writes: [],
    });
    expect(await plan("keep: 2 weeks, every: 30min")).toMatch(/1h -> 30m\n.*30 -> 14d/);
    expect(await plan("keep: 1h30m")).toContain("30 -> 90min");
    expect(await plan("keep: 6m")).toContain("invalid retention");
  });
});

test("a value that would be taken literally is a mistake", async () => {
  await using rig = await start();
  const variable = ["$", "{NAME}"].join("");
  for (const [file, text] of [
    [values("data: /srv/*"), 'values.data: "/srv/*" has a wildcard'],
    [values(`data: "/srv/${variable}/data"`), "has a variable"],
    [values(`mount: "/data/${variable}"`), "has a variable"],
    [values("vip: none"), "is not an address"],
    [values("vip: true"), "true has no meaning here"],
    [values("options: false"), 'write "false" in quotes'],
    [values("network: false"), "false has no meaning here"],
    [acme("backupTarget: {url: /backups/$CUSTOMER}"), "has a variable"],
    [acme('modules: {app: {backup: {to: "/backups/*"}}}'), "has a wildcard"],
  ] as const) {
    expect
      .soft(await rig.apply(file), file)
      .toMatchObject({ status: 2, writes: [], err: expect.stringContaining(text) });
  }
});

test("a password in a value is not exported, and a readable value is not called secret", async () => {
  await using rig = await start();
  const { out } = await rig.cli("export");
  expect(out).toContain("options: { stored: true }");
  expect(out).not.toContain("hunter22");
  expect(await rig.apply(out)).toMatchObject(UNCHANGED);
  Object.assign(rig.environment, { COMMAND: "serve sesame", OPTIONS: "-e DB_PASSWORD=other22" });
  const applied = await rig.apply(values("command: {env: COMMAND}, options: {env: OPTIONS}"));
  expect(applied.out).toMatch(/options: \(secret\)\n +command: \(.*viewers can read it/);
  expect(applied.all).not.toMatch(/sesame|other22/);
  const viewer = (await rig.cli("key create v --role viewer")).out;
  const shown = (await rig.cli("module show app", {}, viewer)).out;
  expect([shown.includes("sesame"), shown.includes("other22")]).toEqual([true, false]);
});

test("PagerDuty and Teams channels are applied, and exported without their secrets", async () => {
  await using rig = await start();
  const url = rig.environment["SLACK_URL"] ?? "";
  const [key, eventsUrl] = ["a".repeat(32), url.replace("slack-token", "enqueue")];
  Object.assign(rig.environment, { KEY: key });
  const channels = `channels: {teams: {kind: teams, url: {env: SLACK_URL}},
  pager: {kind: pagerduty, routingKey: {env: KEY}, eventsUrl: "${eventsUrl}"}}`;
  const file = `${channels}\n${acme(channels)}`;
  const applied = await rig.apply(file);
  expect(applied.err).toContain("4 changes made");
  expect(await rig.apply(file)).toMatchObject(UNCHANGED);
  const { out } = await rig.cli("export");
  expect(out.match(/kind: pagerduty\n.*enqueue\n +routingKey: \{ stored: true/g)).toHaveLength(2);
  expect(out.match(/kind: teams\n +url: \{ stored: true/g)).toHaveLength(2);
  expect(await rig.apply(out)).toMatchObject(UNCHANGED);
  rig.environment["KEY"] = "b".repeat(32);
  const rotated = await rig.apply(file);
  expect(rotated.out.match(/routingKey: \(secret\)/g)).toHaveLength(2);
  const literal = await rig.apply(file.replaceAll("{env: KEY}", key));
  expect(literal.status).toBe(2);
  const printed = [applied.all, out, rotated.all, literal.all];
  for (const line of ["channel ls", "channel ls --all", "audit", "events"])
    printed.push((await rig.cli(`--json ${line}`)).all);
  expect(printed.join()).not.toMatch(/a{32}|b{32}|slack-token/);
});

describe("an export", () => {
  const LATER_CHANGES = [
    ["user remove eve", "users.eve has been removed"],
    ["user grant bob --role acme=viewer", "acme: users.bob has been changed"],
    ["backup disable app", "modules.app.backup.to has been removed"],
    ["backup target /other", "backupTarget.url has been changed"],
    ["cluster window none", "maintenanceWindow has been removed"],
    ["node set-address spare default=10.0.0.15", "nodes.spare has been changed"],
    ["module set app vip=10.0.0.51", "would overwrite vip of version 2"],
    ["module uninstall web --yes --confirm web", "web has been uninstalled since version 1"],
  ] as const;

  test("undoes no later change of a user, a backup, a node, a setting or a module", async () => {
    await using rig = await start();
    for (const [command, conflict] of LATER_CHANGES) {
      const { out } = await rig.cli("export");
      const changed = await rig.cli(command, CONFIRMING);
      expect(changed.status, changed.all).toBe(0);
      expect(await rig.apply(out)).toMatchObject({
        status: 8,
        writes: [],
        out: expect.stringContaining(conflict),
      });
    }
  });

  test("takes edits beside later changes, and undoes those only with --overwrite", async () => {
    await using rig = await start();
    const { out } = await rig.cli("export");
    await rig.cli("module set app rehearsal=on");
    await rig.cli("user create joe --role viewer");
    const edited = out.replace("10.0.0.50", "10.0.0.51").replace("bob: admin", "bob: false");
    expect((await rig.apply(edited)).err).toContain("2 changes made");
    expect((await rig.apply(edited.replace("timers: default", "timers: fast"))).err).toContain(
      "1 change made",
    );
    expect((await rig.apply(out)).status).toBe(8);
    expect((await rig.apply(out, "--yes --overwrite")).status).toBe(0);
    expect(await rig.apply(out)).toMatchObject(UNCHANGED);
    expect((await rig.cli("module show app")).out).toMatch(/rehearsal +on/);
  });
});

test("apply --rollout restarts the changed modules in their windows", async () => {
  await using rig = await FleetRig.start();
  for (const id of ["zeta", "acme"]) await rig.agents.addSite(id, "vip=10.0.0.50");
  const file = `defaults: {modules: {shop: {values: {port: 81}}}}
clusters: {zeta: , acme: {maintenanceWindow: Mon 02:00-03:00 UTC}}`;
  const applied = await rig.apply(file, "--yes --rollout");
  expect(applied.all).toContain("restarts shop in 2 clusters, first in zeta");
  expect(applied.all).not.toContain("module restart");
  const versionsAfter = async (minutes: number): Promise<number[]> => {
    for (let tick = 0; tick < 6 * minutes; tick += 1) {
      rig.nowMs += 10_000;
      await rig.agents.tick();
    }
    return [...rig.agents.sites.values()].map(({ version }) => version);
  };
  expect(await versionsAfter(8)).toEqual([2, 1]);
  await rig.cli("--cluster acme cluster window none");
  expect(await versionsAfter(8)).toEqual([2, 2]);
  expect((await rig.cli("rollout list")).out).toContain("Succeeded");
});
