import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { readModuleArchive } from "#model/module-file/read-module-archive.ts";
import { secretsOf } from "#model/module-file/secrets-file.ts";
import { EXTRA } from "#model/testing/length.ts";
import { Users } from "../../functions/access/users/users.ts";
import { saveSettings } from "../../functions/operations/backups/backup-settings.ts";
import { EVERYWHERE } from "../../functions/state/records.ts";
import { SECRET } from "../../functions/testing/serve-agents.ts";
import { shopArchive } from "../../functions/testing/test-agents.ts";
import { FleetRig } from "./testing/fleet-rig.ts";

const NODES = "nodes: {node1: 10.0.0.11, node2: 10.0.0.12}";
const DEFAULTS = `defaults:
  backupTarget: {url: "s3://backups/%cluster%"}
  alertTimings: {unprotectedAfter: 10m}
  modules:
    cache:
      template: redis
      discover: false
      values:
        port: 6380
        certificate: {env: CERTIFICATE}
  channels:
    chat: {kind: slack, url: {env: SLACK_URL}}
    mail:
      kind: smtp
      host: localhost
      username: farm
      password: {file: smtp.txt}
      from: farm@example.com
      to: [ops@example.com, night@example.com]
`;
const FLEET = `${DEFAULTS}clusters:
  acme:
    ${NODES}
    users: {bob: operator}
  globex:
    ${NODES}
    timers: tolerant
    channels: {mail: false}
    modules: {cache: {values: {vip: 10.0.0.50}}}
users: {bob: viewer, ann: admin}
`;
const UNCHANGED = { status: 0, out: "no differences", writes: [] };

async function start(): Promise<FleetRig> {
  const rig = await FleetRig.start();
  rig.environment["CERTIFICATE"] = "first-certificate";
  rig.save("smtp.txt", "smtp-password\r\n");
  return rig;
}

const recordOf = async ({ agents }: FleetRig, id: string) =>
  (await agents.cp.clusters.read(EVERYWHERE, id))?.value;

async function storedSecret(rig: FleetRig, id: string): Promise<string | undefined> {
  const archive = await rig.agents.cp.blobs.get(
    (await recordOf(rig, id))?.modules[0]?.sha256 ?? "",
  );
  const files = await readModuleArchive(archive ?? new Uint8Array());
  return secretsOf(files.ok ? files.value : []).get("certificate");
}

describe("apply", () => {
  test("shows the difference without a write, creates everything, and then changes nothing", async () => {
    await using rig = await start();
    const planned = await rig.apply(FLEET, "--dry-run");
    expect(planned).toMatchObject({ status: 10, writes: [] });
    expect(planned.out).toContain("+ globex: cluster\n    node node1: 10.0.0.11");
    expect(planned.out).toContain("certificate: (secret)");
    expect(await rig.apply(FLEET, "")).toMatchObject({ status: 2, out: planned.out, writes: [] });
    const declined = { isInteractive: true, ask: async () => "n" };
    expect(await rig.cli(`apply ${rig.folder}/fleet.yaml`, declined)).toMatchObject({
      status: 1,
      writes: [],
    });

    const applied = await rig.apply(FLEET);
    expect(applied.status, applied.all).toBe(0);
    expect(applied.out.match(/# Run on node\d of \w+ .*\n.*echo mft1\./g)).toHaveLength(4);
    expect(applied.out).toMatch(/password of bob.*\n\S{24}/);
    expect(applied.out).toContain("mirrorfarm --cluster acme module start cache --data-from NODE");
    expect(applied.all).not.toMatch(/first-certificate|smtp-password|slack-token/);
    expect(await storedSecret(rig, "acme")).toBe("first-certificate");
    expect((await recordOf(rig, "globex"))?.backupTarget?.url).toBe(
      "s3:s3.amazonaws.com/backups/globex",
    );
    expect((await rig.cli("--cluster globex module show cache")).out).toMatch(
      /10\.0\.0\.50.*6380/s,
    );
    expect((await rig.cli("--cluster globex channel ls")).out).not.toContain("mail");
    expect((await rig.cli("user ls")).out).toMatch(/bob +viewer,acme=operator/);

    expect(await rig.apply(FLEET, "")).toMatchObject(UNCHANGED);
  });

  test("declares a maintenance window and a channel for all clusters, which export repeats", async () => {
    await using rig = await start();
    const file = (window: string) => `clusters:
  acme:
    ${NODES}
    maintenanceWindow: ${window}
channels:
  chat: {kind: slack, url: {env: SLACK_URL}}
`;
    expect((await rig.apply(file("soon"))).err).toContain("fleet.yaml:4");
    const valid = file("mon-fri 2:00-05:00 UTC");
    expect((await rig.apply(valid)).status).toBe(0);
    expect((await recordOf(rig, "acme"))?.settings.maintenanceWindow).toContain("02:00-05:00");
    expect((await rig.cli("channel ls --all")).out).toContain("chat");
    expect(await rig.apply(valid)).toMatchObject(UNCHANGED);
    const exported = (await rig.cli("export")).out;
    expect(exported).toMatch(/maintenanceWindow: .*\nchannels:\n {2}chat:/s);
    expect(await rig.apply(exported)).toMatchObject(UNCHANGED);
  });

  test("detects and stores a changed secret without printing it", async () => {
    await using rig = await start();
    await rig.apply(FLEET);
    rig.environment["CERTIFICATE"] = "second-certificate";
    rig.save("smtp.txt", "other-password");
    const applied = await rig.apply(FLEET, "--yes --cluster acme");
    expect(applied.out).toBe(
      "~ acme: channel mail\n    password: (secret)\n~ acme: module cache\n    certificate: (secret)",
    );
    expect(await storedSecret(rig, "acme")).toBe("second-certificate");
    expect(await storedSecret(rig, "globex")).toBe("first-certificate");
    expect(await rig.apply(FLEET, "--cluster acme")).toMatchObject(UNCHANGED);
  });

  test("keeps whatever the file omits, and prints a join line only for the new node", async () => {
    await using rig = await start();
    await rig.apply(FLEET);
    const smaller =
      "clusters:\n  acme: {nodes: {node3: 10.0.0.13}, modules: {}, channels: {}}\n  globex: {users: {bob: admin}}";
    const applied = await rig.apply(smaller);
    expect(applied.out.match(/Run on \w+/g)).toEqual(["Run on node3"]);
    expect(applied.err).toContain("acme: module cache is not in the file, and is kept");
    const acme = await recordOf(rig, "acme");
    expect(acme?.settings.nodes.map(({ id }) => id)).toEqual(["node1", "node2", "node3"]);
    expect(acme?.modules).toMatchObject([{ id: "cache", version: 1 }]);
    expect((await rig.cli("--cluster acme channel ls")).out).toMatch(/chat.*mail/s);
    expect((await rig.cli("user ls")).out).toContain("viewer,acme=operator,globex=admin");
  });

  test("leaves a running module's new version pending, and ignores a value that repeats the default", async () => {
    await using rig = await start();
    const site = await rig.agents.addSite("acme", "vip=10.0.0.50");
    const file = "clusters: {acme: {modules: {shop: {file: shop.safe, values: {port: 80}}}}}";
    rig.save("shop.safe", await shopArchive("true"));
    expect(await rig.apply(file)).toMatchObject(UNCHANGED);
    rig.save("shop.safe", await shopArchive("echo new"));
    const applied = await rig.apply(file);
    expect(applied.out).toContain("~ acme: module shop\n    files: bin/start_prim\n");
    expect(applied.out).toContain("mirrorfarm --cluster acme module restart shop");
    await rig.agents.act();
    expect(site.commands).toEqual([]);
    const repeated = await rig.apply(file);
    expect(repeated).toMatchObject(UNCHANGED);
    expect(repeated.err).toContain("version 2 of shop is pending");
  });

  test("enables backups, continues after a failed cluster, and makes the rest on the next run", async () => {
    await using rig = await start();
    const broken = await rig.agents.addSite("acme", "vip=10.0.0.50");
    await rig.agents.addSite("globex", "vip=10.0.0.50");
    broken.orderResults["connect node1"] = "failed";
    rig.environment["REST_ACME"] = "password-a";
    rig.environment["REST_GLOBEX"] = "password-g";
    const file = `defaults:
  modules:
    shop:
      backup:
        to: /backups/%cluster%/%module%
        every: 15m
        credentials: {RESTIC_REST_PASSWORD: {env: REST_%cluster%}}
clusters: {acme: , globex: }`;
    const first = await rig.withAgents(rig.apply(file, "--yes --json"));
    expect(first.status).toBe(1);
    const { changes, secrets } = JSON.parse(first.out);
    expect(changes).toMatchObject([{ state: "failed" }, { state: "done" }]);
    const [backup] = (await recordOf(rig, "globex"))?.backups ?? [];
    expect(backup).toMatchObject({
      everyMs: 900_000,
      repository: {
        url: "/backups/globex/shop",
        credentials: { RESTIC_REST_PASSWORD: "password-g" },
      },
    });
    expect(secrets).toContainEqual({
      kind: "recoveryKey",
      cluster: "globex",
      name: "shop",
      value: backup?.repository.key,
    });

    broken.orderResults["connect node1"] = "done";
    const second = await rig.withAgents(rig.apply(file));
    expect(second.status, second.all).toBe(0);
    expect(second.out).not.toContain("globex");
    expect(await rig.apply(file)).toMatchObject(UNCHANGED);
    rig.environment["REST_ACME"] = "rotated";
    expect(await rig.apply(file, "--dry-run")).toMatchObject({
      out: "~ acme: backup of shop\n    credentials: (secret)",
      writes: [],
    });
  });

  test("installs a template once its nodes report, with the values that it has found there", async () => {
    await using rig = await start();
    const site = await rig.agents.addSite("acme", "vip=10.0.0.50");
    site.overrideNodeReport = (_report, nodeId) => ({ hostName: `host-${nodeId}` });
    await rig.agents.act();
    const file = `defaults:
  modules:
    app: {template: mirror, dataFrom: node2, values: {services: [a, b], directories: /srv/%cluster%}}
clusters: {acme: , globex: {${NODES}}}`;
    const applied = await rig.apply(file);
    expect(applied.status, applied.all).toBe(0);
    expect(applied.out).toContain("hostname: host-node2 (found on the nodes)");
    expect(applied.out).toContain("+ globex: module app (waits for node1 and node2");
    expect(applied.out).toContain("--cluster acme module start app --data-from node2");
    expect((await rig.cli("--cluster acme module show app")).out).toMatch(
      /a,b.*\/srv\/acme.*host-node2/s,
    );
    expect((await recordOf(rig, "globex"))?.modules).toEqual([]);
    expect(await rig.apply(file, "")).toMatchObject({ status: 0, writes: [] });
    expect((await rig.apply(file, "--dry-run")).status).toBe(10);
  });

  test("refuses to overwrite a change that was made while the question was open", async () => {
    await using rig = await start();
    await rig.agents.addSite("acme", "vip=10.0.0.50");
    const path = rig.save("fleet.yaml", "clusters: {acme: {tieBreaker: on}}");
    const ask = async (): Promise<string> => {
      await rig.cli("cluster tie-breaker off");
      return "y";
    };
    const applied = await rig.cli(`apply ${path}`, { isInteractive: true, ask });
    expect(applied).toMatchObject({ status: 1, err: expect.stringContaining("has changed") });
    expect((await recordOf(rig, "acme"))?.settings.tieBreaker).toBe("off");
  });

  test("grants roles to groups, and keeps the provider's client secret", async () => {
    await using rig = await start();
    const issuer = rig.environment["MIRRORFARM_URL"];
    await rig.cli(`provider set ${issuer} --client-id a --client-secret - --group dba:viewer`, {
      input: "s3cret",
    });
    const file = `clusters: {acme: {${NODES}, groups: {dba: operator}}}`;
    expect((await rig.apply(file)).status).toBe(0);
    expect((await rig.cli("provider show")).out).toContain("viewer,acme=operator");
    const { provider } = new Users(rig.agents.cp, { machineSecret: SECRET });
    expect((await provider.settings())?.clientSecret).toBe("s3cret");
    expect(await rig.apply(file)).toMatchObject(UNCHANGED);
  });

  test("reports each mistake with its line, and changes no other cluster", async () => {
    await using rig = await start();
    await rig.agents.addSite("old", "vip=10.0.0.50");
    const module = (body: string): string =>
      `modules:\n      m:\n        template: redis\n        ${body}`;
    const cases: readonly (readonly [body: string, line: number, text: string])[] = [
      ["timer: fast", 5, 'unknown key "timer", did you mean "timers"?'],
      ["timers:", 5, "the value is missing"],
      ["timers: fast\n    timers: fast", 6, "already set on line 5"],
      ["\ttimers: fast", 5, "indent with spaces"],
      ["timers: !env X", 5, "tags (!NAME) are not supported"],
      ["timers: *none", 5, "no anchor"],
      ["addressDriver: aws", 5, "addressDriver"],
      ["networks: [a]\n  c:\n    nodes: {n: {b: 10.0.0.1}}", 7, "unknown network"],
      ["timers: fast\n  c:\n    nodes:\n      a: 10.0.0.256", 8, "not an IP address"],
      ["timers: fast\n  typo: {timers: fast}", 6, "no cluster has this name"],
      ["modules: {m: {template: rediss}}", 5, 'did you mean "redis"?'],
      ["modules: {m: {file: none.safe}}", 5, "cannot read"],
      [module("values: {prot: 1}"), 8, 'did you mean "port"?'],
      [module("values: {port: 70000}"), 8, "modules.m.values.port"],
      [module("values: {port: {env: CERTIFICATE}}"), 8, "the value is not"],
      [module("values: {vip: 10.0.0.11}"), 6, "10.0.0.11"],
      [module("values: {certificate: first-certificate}"), 8, "does not belong in the file"],
      [module("values: {certificate: {env: UNSET}}"), 8, "UNSET is empty or not set"],
      [module("values: {certificate: {stored: true}}"), 8, "no value is stored"],
      [module("nodes: [node1]"), 8, "exactly two nodes"],
      [module("backup: {to: /b, every: 15}"), 8, "with its unit"],
      [module("backup: {to: /b, every: 1s}"), 8, "at least 10s"],
      [module("backup: {to: /b, keep: often}"), 8, "modules.m.backup.keep"],
      [module("backup: {to: /b/%customer%}"), 8, "is not replaced"],
      [module("backup:"), 8, "add to: URL"],
      ["channels:\n      c:\n        kind: slack\n        url: http://127.0.0.1/", 6, "loopback"],
      [
        "channels:\n      c:\n        kind: smtp\n        password: first-certificate",
        8,
        "does not belong",
      ],
      ["channels: {c: {kind: slack, url: {stored: true}}}", 5, "saved whole"],
      ["users: {bob: root}", 5, "expected viewer, operator, admin"],
      ["groups: {dba: admin}", 5, "no identity provider"],
      ["timers: fast\n  old: {modules: {shop: {template: redis}}}", 6, "files of its own"],
    ];
    for (const [body, line, text] of cases) {
      const outcome = await rig.apply(
        `clusters:\n  good: {${NODES}}\n  new:\n    ${NODES}\n    ${body}`,
      );
      expect.soft(outcome, body).toMatchObject({ status: 2, writes: [] });
      expect.soft(outcome.err, body).toMatch(new RegExp(`^fleet.yaml:${line}: `));
      expect.soft(outcome.err, body).toContain(text);
      expect.soft(outcome.all, body).not.toContain("first-certificate");
    }
  });

  test("exits with 5 if the key may not administer a cluster, and changes nothing", async () => {
    await using rig = await start();
    const file = (...ids: string[]): string =>
      `clusters: {${ids.map((id) => `${id}: {${NODES}}`).join(", ")}}`;
    expect((await rig.apply(file("own", "other"))).status).toBe(0);
    const path = rig.save("denied.yaml", file("own", "other"));
    for (const role of ["own=admin", "own=admin,other=viewer", "viewer"]) {
      const { out: secret } = await rig.cli(`key create k${role.length} --role ${role}`);
      const denied = await rig.cli(`apply ${path} --yes`, {}, secret);
      expect(denied, role).toMatchObject({ status: 5, err: expect.stringContaining("denied") });
      expect(denied.writes.filter((write) => !write.includes("key"))).toEqual([]);
    }
  });

  test("reports a mistake in the defaults once, and refuses one repository for two clusters", async () => {
    await using rig = await start();
    const file = (module: string): string =>
      `defaults:\n  ${NODES}\n  modules:\n    db: {template: redis, ${module}}\nclusters: {a: , b: , c: }`;
    expect((await rig.apply(file("values: {port: x}"))).err).toMatch(
      /^fleet.yaml:4: modules.db.values.port: .* \(cluster a and 2 more\)\n1 mistake;/,
    );
    expect((await rig.apply(file('backup: {to: "s3://b/db"}'))).err).toMatch(
      /^fleet.yaml:4: .*db in a has the same repository/,
    );
  });
});

describe("export", () => {
  test("recreates the clusters and their own modules on another control plane", async () => {
    await using source = await start();
    await using target = await start();
    await source.agents.addSite("acme", "vip=10.0.0.50");
    await source.agents.addSite("010", "vip=10.0.0.51\nport=81");
    await source.apply(
      'clusters: {"010": {networks: [default, "1e3"], nodes: {node1: {"1e3": 10.0.0.1}}, tieBreaker: "on"}}',
    );
    const path = join(target.folder, "exported.yaml");
    const line = `export --output ${path} --modules ${target.folder}/modules`;
    expect(await source.cli(line)).toMatchObject({ status: 0, writes: [] });
    expect(readdirSync(join(target.folder, "modules"))).toHaveLength(1);
    expect(statSync(path).mode & 0o777).toBe(0o600);
    expect((await source.cli(line)).err).toContain("already exists");
    expect(await source.cli(`apply ${path}`)).toMatchObject(UNCHANGED);

    const applied = await target.cli(`apply ${path} --yes`);
    expect(applied.status, applied.all).toBe(0);
    for (const id of ["acme", "010"]) {
      const [before, after] = [await recordOf(source, id), await recordOf(target, id)];
      expect(after?.settings).toEqual(before?.settings);
      expect(after?.modules[0]?.sha256).toBe(before?.modules[0]?.sha256);
    }
  });

  test("gives a cluster's admin only that cluster, and a viewer nothing", async () => {
    await using rig = await start();
    await rig.apply(FLEET);
    const admin = (await rig.cli("key create a --role acme=admin,viewer")).out;
    const viewer = (await rig.cli("key create v --role viewer")).out;
    rig.environment["MIRRORFARM_SECRET"] = admin;
    const { out } = await rig.cli("export");
    expect(out).toContain("acme:");
    expect(out).not.toMatch(/globex|bob/);
    expect(await rig.cli("apply -", { input: out })).toMatchObject(UNCHANGED);
    rig.environment["MIRRORFARM_SECRET"] = viewer;
    expect((await rig.cli("export")).status).toBe(5);
    expect((await rig.cli("--cluster acme channel ls --json")).out).not.toContain("farm@");
    expect((await rig.apply(out)).err).toContain("requires the role admin");
  });

  test("followed by apply makes no write with 200 clusters", {
    ...EXTRA,
    timeout: 500_000,
  }, async () => {
    await using rig = await start();
    const ids = Array.from({ length: 200 }, (_, index) => `customer-${index}`);
    const clusters = ids.map(
      (id, index) => `  ${id}:
    nodes: {node1: 10.0.${index}.11, node2: 10.0.${index}.12}
    users: {team${index % 3}: operator}
    modules:
      cache: {values: {vip: 10.0.${index}.50}}
      web: ${index % 20 === 0 && "{template: nginx}"}\n`,
    );
    const xml = `<safe><parameter name="vip" type="address"/><parameter name="port" type="port"/>
      <parameter name="certificate" type="secret"/>
      <service mode="mirror" ports="%port%"><heart><heartbeat name="default"/></heart></service></safe>`;
    rig.save("cache/conf/userconfig.xml", xml);
    const declared = `${DEFAULTS.replace("template: redis", "file: cache")}clusters:\n${clusters.join("")}`;
    const created = await rig.apply(declared);
    expect(created.err).toContain("1213 changes made");
    expect(created.writes.length).toBeGreaterThan(1213);
    for (const id of ids) {
      await saveSettings(rig.agents.cp, id, "cache", {
        moduleId: "cache",
        repository: { url: `s3:s3.amazonaws.com/backups/${id}/cache`, key: "recovery-key" },
        everyMs: 3_600_000,
        archiveEveryMs: 1_500,
        keep: "30",
        isAppendOnly: false,
        enabledAtMs: 1,
      });
    }

    const path = join(rig.folder, "exported.yaml");
    const requests = await rig.watchRequests();
    expect(await rig.cli(`export --output ${path} --modules ${rig.folder}/saved`)).toMatchObject({
      status: 0,
      writes: [],
    });
    expect(requests.paths.length, requests.paths.join()).toBeLessThanOrEqual(5);
    const text = readFileSync(path, "utf8");
    expect(text.match(/template: nginx/g)).toHaveLength(10);
    expect(text.match(/vip: /g)).toHaveLength(200);
    expect(text.match(/file: saved|archiveEvery: 1500ms|kind: smtp/g)).toHaveLength(3);
    expect(text).not.toMatch(/first-certificate|smtp-password|slack-token|recovery-key/);
    requests.paths.length = 0;
    expect(await rig.cli(`apply ${path} --yes`)).toMatchObject(UNCHANGED);
    expect(requests.paths.length, requests.paths.join()).toBeLessThanOrEqual(6);
    expect(await rig.apply(declared)).toMatchObject(UNCHANGED);

    await rig.cli(`--cluster customer-117 module install ${rig.folder}/cache --set port=7000`);
    expect(await rig.cli(`apply ${path} --dry-run`)).toMatchObject({
      status: 10,
      out: [
        "~ customer-117: module cache",
        "    port: 7000 -> 6380",
        "  ! cache has changed since version 1: this would overwrite port of version 2 (by machine-key)",
      ].join("\n"),
      writes: [],
    });
  });
});
