import { expect, test } from "vitest";
import { parseUnitSettings } from "../../platform/systemd/unit-properties.ts";
import { findRelatedUnits } from "./related-units.ts";
import { fakeUnits } from "./testing/fake-units.ts";
import { unitFactsOf } from "./unit-facts.ts";
import { whyUnitIsRefused } from "./unit-refusal.ts";

const GROUP = "Type=oneshot; RemainAfterExit=yes; ExecStart={ path=/bin/true }";
const find = (units: Record<string, string>, listed = "app") =>
  findRelatedUnits(listed.split(","), fakeUnits(units));

test.each<[string, Record<string, string>, Record<string, string>]>([
  [
    "the instances of a grouping unit, and their template",
    {
      "app.service": `${GROUP}; Wants=app@a.service network-online.target`,
      "app@.service": "PartOf=app.service",
      "app@a.service": "PartOf=app.service",
    },
    { "app@a.service": "part of app.service", "app@*.service": "part of app.service" },
  ],
  [
    "a template that has no instance on this node yet",
    { "app.service": GROUP, "app@.service": "PartOf=app.service" },
    { "app@*.service": "part of app.service" },
  ],
  [
    "a socket, and the template of its connections",
    { "app.service": "Wants=in.socket", "in.socket": "Accept=yes", "in@.service": "" },
    {
      "in.socket": "needed only by app.service",
      "in@*.service": "started by in.socket for each connection",
    },
  ],
  [
    "jobs, but not another package's job with the same prefix",
    {
      "app.service": "User=app",
      "app-purge.timer": "Triggers=app-purge.service",
      "app-purge.service": "User=app",
      "app-exporter.timer": "Triggers=app-exporter.service",
      "app-exporter.service": "",
      "inbox.path": "Triggers=import.service",
      "import.service": "Requires=app.service",
    },
    {
      "app-purge.service": "a job named after app.service",
      "app-purge.timer": "starts app-purge.service",
      "import.service": "a job that needs app.service",
      "inbox.path": "starts import.service",
    },
  ],
  [
    "a private dependency, but no shared or enabled one and no client",
    {
      "app.service": "Requires=own.service shared.service db.service dbus.socket",
      "own.service": "",
      "db.service": "UnitFileState=enabled",
      "shared.service": "",
      "client.service": "Requires=app.service shared.service",
      "dbus.socket": "",
    },
    { "own.service": "needed only by app.service" },
  ],
])("finds %s", async (_, units, expected) => {
  const [, ...related] = await find(units);
  expect(Object.fromEntries(related.map(({ unit, reason }) => [unit, reason]))).toEqual(expected);
});

test.each<[string, Record<string, string>, RegExp | null]>([
  ["ssh", { "ssh.service": "" }, /administrators log in.*second instance/],
  ["sftp", { "sftp.service": "ExecStart=/usr/sbin/sshd -D -f /srv/sftp/config" }, null],
  ["systemd-journald", { "systemd-journald.service": "" }, /operating system/],
  ["mirrorfarm", { "mirrorfarm.service": "" }, /part of Mirrorfarm/],
  ["multi-user.target", { "multi-user.target": "" }, /stage of the node's boot/],
  ["keys", { "keys.service": "", "ssh.service": "Requires=keys.service" }, /without ssh.service/],
  ["disks", { "disks.service": "", "sysinit.target": "Wants=disks.service" }, /sysinit.target/],
  ["app", { "app.service": "Transient=yes" }, /write a unit file/],
  ["app", { "app.service": "", "b.service": "PartOf=app.service; RefuseManualStop=yes" }, /^b.s/],
  ["app", { "app.service": "ExecStart=/usr/bin/docker compose up" }, /Docker daemon/],
  ["app", { "app.service": "ExecStart=/usr/bin/sudo -u app podman-compose up" }, /set User=/],
  [
    "app",
    { "app.service": "", "app.timer": "Triggers=app.service; ActiveState=active" },
    /enable it/,
  ],
  [
    "app",
    { "app.service": "ActiveState=active; Requires=b.service", "b.service": "ActiveState=failed" },
    /has failed/,
  ],
  [
    "app",
    { "app.service": "ActiveState=active; Wants=b.service", "b.service": "ActiveState=failed" },
    null,
  ],
  [
    "app",
    {
      "app.service": `${GROUP}; Wants=db.service`,
      "db.service": "",
      "b.service": "Requires=db.service",
    },
    /^db.service .* also needed by b.service/,
  ],
  [
    "app,db",
    {
      "app.service": `${GROUP}; Wants=db.service`,
      "db.service": "",
      "b.service": "Requires=db.service",
    },
    null,
  ],
  ["containerd,docker,app", { "app.service": "ExecStart=/usr/bin/docker compose up" }, null],
])("services=%s with %j: refusal %s", async (listed, units, expected) => {
  const all = await find(units, listed);
  const refusals = all.flatMap((unit) => whyUnitIsRefused(unit, all) ?? []);
  expect(refusals.map(({ why, instead }) => `${why} ${instead}`)).toEqual(
    expected === null ? [] : [expect.stringMatching(expected)],
  );
});

test("the search does not pass through a unit that the caller excludes", async () => {
  const units = fakeUnits({
    "app.service": "",
    "web.service": "BindsTo=app.service",
    "web.socket": "Triggers=web.service",
  });
  const found = await findRelatedUnits(["app"], units, ({ Id }) => Id === "web.service");
  expect(found.map(({ unit }) => unit)).toEqual(["app.service"]);
});

test("a template without an instance is an error", async () => {
  await expect(find({}, "app@")).rejects.toThrow("such as app@main.service");
});

test("an escaped unit name in a list is unquoted", () => {
  expect(unitFactsOf(parseUnitSettings('Wants=a.service "b@x\\\\x2dy.service"')).Wants).toEqual([
    "a.service",
    "b@x\\x2dy.service",
  ]);
});
