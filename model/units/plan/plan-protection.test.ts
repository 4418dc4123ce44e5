import { expect, test } from "vitest";
import type { Sighting } from "../../contract/protect/inspection.ts";
import { type PlanRequest, ProtectionPlan } from "../../contract/protect/protect.ts";
import { planSections } from "../../jobs/protect-text.ts";
import type { InstalledModule } from "../../protect/installed-module.ts";
import { choosePaths } from "./choose-template.ts";
import { planProtection } from "./plan-protection.ts";
import { selectPaths } from "./select-paths.ts";
import { type Recording, type RecordingName, recording } from "./testing/recordings.ts";

type Variation = Partial<PlanRequest> & {
  change?(recorded: Recording): void;
  modules?: InstalledModule[];
  isCloudAddress?: boolean;
};

function planOf(
  name: RecordingName,
  { change, modules = [], isCloudAddress = false, ...options }: Variation = {},
): ProtectionPlan {
  const recorded = recording(name);
  change?.(recorded);
  const { units, inspection } = recorded;
  const request = { units, vip: "10.77.0.50", ...options };
  const choice = choosePaths(inspection, request, null);
  const nodes = { primary: "node1", standby: "node2" };
  return ProtectionPlan.parse(
    planProtection({
      request,
      nodes,
      inspection,
      choice,
      surveys: recorded,
      modules,
      isCloudAddress,
    }),
  );
}

const codesOf = (findings: ProtectionPlan["blockers"]): string[] => [
  ...new Set(findings.map(({ code }) => code)),
];
const setAll = <T extends object>(items: readonly T[], fields: Partial<T>): void => {
  for (const item of items) Object.assign(item, fields);
};
const seen = (
  path: string,
  source: Sighting["source"],
  type: Sighting["type"] = "file",
): Sighting => ({ path, source, type, by: path, fileSystem: "ext4" });

test("a port that is bound to loopback and to each address of the node is checked", () => {
  const { values, warnings } = planOf("openldap", {
    change({ inspection }) {
      const socket = { protocol: "tcp", port: 53, by: "named", isConfigured: false } as const;
      const addresses = ["10.77.0.52", "10.77.0.11", "127.0.0.1"];
      inspection.listeners = addresses.map((address) => ({ ...socket, address }));
    },
  });
  expect(values["ports"]).toBe("53");
  expect(warnings.map(({ text }) => text).join()).toContain("tcp 10.77.0.52:53, 10.77.0.11:53");
});

const HOMES = "/home/bob /home/partner";

test.each<[RecordingName, string, string | undefined]>([
  ["rabbitmq", "/etc/default/rabbitmq-server /etc/rabbitmq /var/lib/rabbitmq", "5672,25672"],
  ["smbd", `/etc/samba ${HOMES} /srv/records /var/lib/samba`, "139,445"],
  ["openldap", "/etc/default/slapd /etc/ldap /var/lib/ldap", "389"],
  [
    "mail",
    `/etc/aliases /etc/aliases.db /etc/default/dovecot /etc/dovecot /etc/postfix ${HOMES} /var/lib/dovecot /var/lib/postfix /var/mail /var/spool/postfix /var/vmail`,
    "25,143,993",
  ],
  ["mosquitto", "/etc/mosquitto /var/lib/mosquitto", "1883"],
  [
    "sftp",
    `/etc/ssh/sftp_config /etc/ssh/sftp_host_ed25519_key /etc/ssh/sftp_host_ed25519_key.pub ${HOMES} /srv/sftp`,
    "2222",
  ],
  ["openvpn", "/etc/default/openvpn /etc/openvpn", undefined],
  ["prometheus", "/etc/default/prometheus /etc/prometheus /var/lib/prometheus/metrics2", "9090"],
  ["compose", "/opt/shop /var/lib/containers/storage/volumes/shop_data/_data", "8080"],
  ["bind", "/etc/bind /etc/default/named /var/cache/bind", "53"],
])("%s gets its paths and checked ports, and no blocker", (name, paths, ports) => {
  const { values, blockers } = planOf(name);
  expect(values["directories"]?.split(",")).toEqual(paths.split(" "));
  expect(values["ports"]).toBe(ports);
  expect(values).toMatchObject({ hostname: "node1", source_address: "on" });
  expect(blockers).toEqual([]);
});

test("the path watch ignores the excluded paths", () => {
  expect(planOf("smbd", { exclude: ["/home", "/srv/a,b"] }).values["ignore"]).toBe("/home");
  expect(planOf("smbd").values).not.toHaveProperty("ignore");
});

test("another running service of the package is protected too", () => {
  expect(planOf("smbd").values["services"]).toBe("smbd,nmbd");
});

test.each([
  [false, "slapd,purge.timer"],
  [true, "slapd"],
])("if the standby has enabled a related timer (%s), the services are %s", (isEnabled, listed) => {
  const timer = { unit: "purge.timer", isRunning: true };
  const change = ({ inspection, primary, standby }: Recording): void => {
    const facts = { reason: "starts purge.service", exists: true, processes: 0, refusal: null };
    inspection.units.push({ ...timer, ...facts, relation: "related" });
    primary.units.push({ ...timer, digest: "same", isEnabled: true });
    standby.units.push({ ...timer, digest: "same", isEnabled });
  };
  expect(planOf("openldap", { change }).values["services"]).toBe(listed);
});

test("a cloud's virtual IP becomes the source address only for UDP, and with a warning", () => {
  expect(planOf("rabbitmq", { isCloudAddress: true }).values).not.toHaveProperty("source_address");
  const { values, warnings } = planOf("openvpn", { isCloudAddress: true });
  expect(values["source_address"]).toBe("on");
  expect(codesOf(warnings)).toContain("source-needs-nat");
});

test("several services start in parallel only if all of them are enabled", () => {
  const valueWith = (enabled: RegExp): string | undefined =>
    planOf("smbd", {
      change({ primary }) {
        for (const one of primary.units) setAll([one], { isEnabled: enabled.test(one.unit) });
      },
    }).values["parallel_start"];
  expect([valueWith(/./), valueWith(/smbd/)]).toEqual(["on", undefined]);
});

test("an auxiliary service is declared as such, and its ports are not checked", () => {
  const { values } = planOf("smbd", {
    change({ inspection: { units, listeners } }) {
      setAll(
        units.filter(({ unit }) => unit === "nmbd.service"),
        { isAuxiliary: true },
      );
      setAll(
        listeners.filter(({ port }) => port === 139),
        { isAuxiliary: true },
      );
    },
  });
  expect(values).toMatchObject({ services: "smbd,nmbd", auxiliary: "nmbd", ports: "445" });
  expect(values).not.toHaveProperty("service_ports");
});

test.each([
  [true, ["shop_db_1"], [expect.stringMatching(/shop_db_1 when node2 boots/)]],
  [true, [], []],
  [false, ["shop_db_1"], []],
])(
  "podman-restart enabled on the standby: %s, with restart=always: %j",
  (isEnabled, containers, expected) => {
    const { blockers } = planOf("compose", {
      change({ primary, standby }) {
        primary.podmanRestart = { isEnabled: false, containers };
        standby.podmanRestart = { isEnabled, containers: [] };
      },
    });
    const found = blockers.filter(({ code }) => code === "container-starts-at-boot");
    expect(found.map(({ text }) => text)).toEqual(expected);
  },
);

test("the standby's accounts get the primary's ids, groups first", () => {
  const { accounts, warnings } = planOf("openldap");
  expect(accounts).toMatchObject([
    { kind: "gid", name: "openldap", id: 111, action: "renumber", displaces: "postdrop" },
    { kind: "uid", name: "openldap", id: 107, action: "renumber", displaces: "postfix" },
  ]);
  expect(warnings).toMatchObject([
    { code: "service-restart", text: expect.stringContaining("postfix@-") },
  ]);
});

test("an inactive unit counts as running while one of its parts runs", () => {
  const { blockers } = planOf("openldap", {
    change({ inspection: { units } }) {
      const parts = units.map((one) => ({ ...one, unit: "part.service", partOf: one.unit }));
      setAll(parts, { relation: "related" });
      setAll(units, { isRunning: false });
      units.push(...parts);
    },
  });
  expect(codesOf(blockers)).not.toContain("not-running");
});

const MODULE = { id: "old", units: [], paths: [] };

test.each<[string, Variation]>([
  ["package-missing", { change: ({ standby }) => setAll([standby], { packages: {} }) }],
  [
    "version-differs",
    { change: ({ standby }) => setAll([standby], { packages: { slapd: "2.4.57" } }) },
  ],
  ["not-running", { change: ({ inspection }) => setAll(inspection.units, { isRunning: false }) }],
  ["disk-full", { change: ({ standby }) => setAll(standby.paths, { freeBytes: 1 }) }],
  ["path-differs", { change: ({ standby }) => setAll(standby.paths, { type: "other" }) }],
  [
    "path-in-use",
    { change: ({ primary }) => setAll(primary.paths, { writers: ["other.service"] }) },
  ],
  ["account-in-use", { change: ({ standby }) => setAll(standby.users, { isRestartable: false }) }],
  ["account-in-use", { modules: [{ ...MODULE, units: ["postfix@-.service"] }] }],
  ["already-protected", { modules: [{ ...MODULE, units: ["slapd.service"] }] }],
  ["path-replicated", { modules: [{ ...MODULE, paths: ["/var/lib/ldap/old"] }] }],
  ["name-taken", { name: "old", modules: [MODULE] }],
  ["path-missing", { add: ["/srv/typo"] }],
  [
    "path-refused",
    { change: ({ inspection }) => inspection.sightings.push(seen("/srv", "added", "directory")) },
  ],
  [
    "path-refused",
    { change: ({ inspection }) => inspection.sightings.push(seen("/etc/shadow", "added")) },
  ],
  [
    "path-refused",
    {
      change: ({ inspection }) => inspection.sightings.push(seen("/srv/a,b", "named", "directory")),
    },
  ],
  ["vip-unusable", { change: ({ primary }) => setAll([primary], { vipError: "in use" }) }],
  ["vip-unusable", { change: ({ standby }) => setAll([standby], { vipError: "no interface" }) }],
  ["exclusion-inside", { exclude: ["/etc/ldap/schema"] }],
  ["nothing-to-replicate", { exclude: ["/etc", "/var"] }],
  [
    "port-on-node-address",
    {
      change({ inspection }) {
        setAll(inspection.listeners, { address: "10.77.0.11" });
        inspection.mentions.push({ text: "10.77.0.11", by: "/etc/default/slapd" });
      },
    },
  ],
])("the blocker %s is reported alone (case %#)", (code, variation) => {
  expect(codesOf(planOf("openldap", variation).blockers)).toEqual([code]);
});

test("a loopback port, or one that the kernel chose, gets no checker", () => {
  const { ports, values, warnings } = planOf("postgresql", {
    change: ({ inspection }) =>
      inspection.listeners.push({
        protocol: "tcp",
        address: "*",
        port: 41_234,
        by: "a",
        isConfigured: false,
      }),
  });
  expect(ports).toMatchObject([{ port: 5432, reach: "loopback", isChecked: false }]);
  expect(values).not.toHaveProperty("ports");
  expect(codesOf(warnings)).toContain("loopback-only");
});

test("an administrator's home stays on its node", () => {
  const { paths, warnings } = planOf("sftp", {
    change({ inspection }) {
      setAll(
        inspection.loginUsers.filter(({ name }) => name === "bob"),
        { isAdministrator: true },
      );
    },
  });
  expect(paths.map(({ path }) => path).filter((path) => path.startsWith("/home"))).toEqual([
    "/home/partner",
  ]);
  expect(codesOf(warnings)).toEqual(["administrator-home"]);
});

test.each<[Sighting, string[]]>([
  [seen("/var/lib/app/db/wal/1", "written"), ["/var/lib/app"]],
  [seen("/var/lib/private/app/db", "written"), ["/var/lib/private/app"]],
  [seen("/var/lib/misc/app.leases", "written"), ["/var/lib/misc/app.leases"]],
  [seen("/var/lib/other/app.db", "written"), ["/var/lib/other"]],
  [seen("/data/app/db/1", "written"), ["/data/app"]],
  [seen("/srv/shares/sales", "named", "directory"), ["/srv/shares/sales"]],
  [seen("/home/admin/app/app.db", "written"), ["/home/admin/app"]],
  [seen("/opt/vendor/data/app.db", "written"), ["/opt/vendor/data"]],
  [seen("/etc/ssl/private/app.key", "named"), ["/etc/ssl/private/app.key"]],
  [seen("/var/lib/other", "named", "directory"), []],
  [seen("/var/lib", "working-directory", "directory"), []],
  [seen("/etc/hosts", "named"), []],
])("%j selects %j", (sighting, expected) => {
  const { paths } = selectPaths({
    sightings: [sighting],
    ownership: { "/var/lib/other": "other", "/opt/vendor": "own" },
    loginUsers: [{ name: "admin", home: "/home/admin", isAdministrator: true }],
  });
  expect(paths.map(({ path }) => path)).toEqual(expected);
});

test("a node that cannot restore a unit's sandbox gets a warning", () => {
  const { warnings } = planOf("rabbitmq", {
    change: ({ standby }) => setAll(standby.units, { weakenedOptions: ["SystemCallFilter"] }),
  });
  expect(warnings.map(({ text }) => text)).toContain(
    "keeping the host name relaxes SystemCallFilter= of rabbitmq-server.service on node2",
  );
});

test("only an application that serves login users gets their passwords compared", () => {
  expect(planOf("sftp").values).toMatchObject({ login_users: "on" });
  expect(planOf("rabbitmq").values).not.toHaveProperty("login_users");
});

test.each([
  [{}, []],
  [{ kernel: "5.15.0-91-generic" }, []],
  [{ kernel: "4.18.0-553.el8" }, ["docker-kernel"]],
  [{ driver: "btrfs" }, ["docker-driver"]],
  [{ isSwarm: true }, ["docker-swarm"]],
  [{ hasLiveRestore: true }, ["docker-live-restore"]],
  [{ unrestarted: ["wiki"] }, ["no-restart-policy"]],
  [{ unrestarted: ["wiki"], hasClientUnit: true }, []],
])("Docker with %j replicates its store, or is refused: %j", (facts, codes) => {
  const store = "/var/lib/docker";
  const plan = planOf("mosquitto", {
    change({ inspection }) {
      const docker = { driver: "overlay2", kernel: "6.1.0", isSwarm: false, unrestarted: [] };
      inspection.docker = { ...docker, stores: [store], ...facts };
      inspection.sightings.push(
        seen(store, "unit-directory", "directory"),
        seen(`${store}/volumes/pages/_data`, "volume", "directory"),
      );
    },
  });
  expect(plan.paths.map(({ path }) => path).filter((path) => path.startsWith(store))).toEqual([
    store,
  ]);
  expect(codesOf(plan.blockers)).toEqual(codes);
});

test.each([
  [true, "/var/lib/misc/app.leases", "mounted-file"],
  [false, undefined, "written-single-file"],
])("a written single file is mounted if it is written in place: %s", (isInPlace, mounted, code) => {
  const { values, warnings } = planOf("openldap", {
    change: ({ inspection }) =>
      inspection.sightings.push({ ...seen("/var/lib/misc/app.leases", "written"), isInPlace }),
  });
  expect(values["mounted_files"]).toBe(mounted);
  expect(codesOf(warnings)).toContain(code);
});

test("the mode is the template's unless the request names one", () => {
  expect(planOf("openldap").values).not.toHaveProperty("sync");
  expect(planOf("openldap", { sync: "disk" }).values).toMatchObject({ sync: "disk" });
});

test("a stopped Docker is refused, because its store is unknown", () => {
  const { blockers } = planOf("mosquitto", {
    change: ({ inspection }) => setAll(inspection.units, { unit: "docker.service" }),
  });
  expect(codesOf(blockers)).toContain("docker-unknown");
});

test("the plan of an application that wrote nothing warns of missing paths, unless one is added", () => {
  const warningsWith = (source: Sighting["source"]) =>
    planOf("openldap", {
      change({ inspection }) {
        inspection.sightings = inspection.sightings.map((seen) =>
          seen.source === "written" ? { ...seen, source } : seen,
        );
      },
    }).warnings;
  expect(codesOf(warningsWith("read"))).toContain("no-writes-seen");
  expect(codesOf(warningsWith("added"))).not.toContain("no-writes-seen");
});

test("a named path that another package owns is not left out without a warning", () => {
  const { warnings } = planOf("openldap", {
    change({ inspection }) {
      inspection.sightings.push(seen("/var/lib/board", "named", "directory"));
      inspection.ownership["/var/lib/board"] = "other";
    },
  });
  expect(warnings).toContainEqual(
    expect.objectContaining({
      code: "named-not-replicated",
      text: expect.stringContaining("/var/lib/board"),
    }),
  );
});

test.each([
  ["shop.service", undefined, "shop"],
  ["php8.2-fpm.service", "on", undefined],
])("the plan says whether the configuration of %s is checked", (unit, knownParts, unchecked) => {
  const plan = planOf("mosquitto", {
    change: ({ inspection }) => setAll(inspection.units, { unit }),
  });
  const line = planSections(plan)[0]?.lines.find((one) => one.subject === "no configuration check");
  expect([plan.values["known_parts"], line?.detail]).toEqual([knownParts, unchecked]);
});

test("a path that is added to a database's template keeps its unflushed writes", () => {
  const { units, inspection } = recording("openldap");
  const parameters = ["extra_directories"];
  const ready = { template: "db", values: {}, parameters, paths: ["/var/lib/ldap"] };
  const sync = () => choosePaths(inspection, { units }, ready).ready?.values["sync"];
  expect(sync()).toBeUndefined();
  inspection.sightings.push(seen("/srv/uploads", "added", "directory"));
  expect(sync()).toBe("write");
});
