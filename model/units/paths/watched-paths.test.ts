import { expect, test } from "vitest";
import { type PathFindings, pathProblems, withoutOutdated } from "./path-problems.ts";
import { classifyAccess, groupOf } from "./watched-paths.ts";

const VOLUME = "/var/lib/containers/storage/volumes/tmp/_data";
const LAYER = `/var/lib/containers/storage/overlay/${"a".repeat(64)}`;

test.each([
  ["/var/lib/samba/private/passdb.tdb", true, "state"],
  ["/etc/ldap/slapd.d/cn=config.ldif", true, "state"],
  ["/srv/queue/000003.log", true, "state"],
  [`${VOLUME}/db`, true, "state"],
  ["/usr/share/app/plugins/db", true, "state"],
  ["/etc/shadow", true, "state"],
  [`${LAYER}/diff/data/db`, true, "state"],
  [`${LAYER}/diff/var/log/app`, true, null],
  [`${LAYER}/merged/var/log/app`, true, null],
  ["/usr/lib/app/__pycache__/a.pyc", true, null],
  ["/usr/share/app/defaults.conf", false, null],
  ["/etc/app/users", false, "configuration"],
  ["/opt/app/settings.yml", false, "configuration"],
  ["/opt/app/server.jar", false, null],
  ["/opt/app/logs/today", true, null],
  ["/srv/app/access-20261229.log", true, null],
  ["/var/cache/app/index", true, null],
  ["/var/lib/postgresql/.psql_history", true, null],
  ["/home/app/.local/share/containers/storage/db.sql", true, null],
  ["/etc/ssl/private/ssl-cert-snakeoil.key", false, null],
  ["/etc/machine-id", false, null],
])("%s, written: %s, counts as %s", (path, isWrite, expected) => {
  expect(classifyAccess(path, isWrite)).toBe(expected);
});

test.each([
  ["/var/lib/app/db/1/table", [], "/var/lib/app"],
  ["/var/lib/app/db/1/table", ["/var/lib/app/mail"], "/var/lib/app/db"],
  ["/var/lib/app/state", ["/var/lib/app/mail"], "/var/lib/app/state"],
  ["/opt/app/data/a/b", [], "/opt/app/data"],
  ["/etc/app.conf", [], "/etc/app.conf"],
  [`${VOLUME}/a/b`, [], VOLUME],
])("%s beside %j belongs to %s", (path, covered, expected) => {
  expect(groupOf(path, covered)).toBe(expected);
});

const NONE: PathFindings = {
  moduleId: "app",
  nodeId: "node1",
  peerId: "node2",
  isAlert: true,
  covered: [],
  written: [],
  differing: [],
  failure: null,
};

test("a finding shows both commands with a quoted path, and fails doctor only as an alert", () => {
  const written = [{ path: "/srv/my files/a", by: "smbd" }];
  expect(pathProblems({ ...NONE, written })).toMatchObject([
    {
      impact: "none",
      failsDoctor: true,
      text: "/srv/my files is not replicated, but smbd writes /srv/my files/a",
      remedy: expect.stringMatching(/add app '\/srv\/my files' --data-from node1`;.* ignore app '/),
    },
  ]);
  expect(pathProblems({ ...NONE, written, isAlert: false })[0]).not.toHaveProperty("failsDoctor");
});

test.each([
  [
    `${LAYER}/diff/data/db`,
    "/data",
    "/data is in a container's own layer, but app writes /data/db",
  ],
  ["/usr/share/app/db", "/usr/share/app", "cannot be replicated, but app writes /usr/share/app/db"],
  ["/etc/shadow", "/etc/shadow", "/etc/shadow cannot be replicated, but app writes it"],
])("%s cannot be added, so its finding offers only to ignore %s", (file, path, text) => {
  const [problem] = pathProblems({ ...NONE, written: [{ path: file, by: "app" }] });
  expect(problem).toMatchObject({ path, text: expect.stringContaining(text) });
  expect(problem?.remedy?.match(/module path [^`]*/u)?.[0]).toBe(`module path ignore app ${path}`);
});

test("a watch without file events is a warning", () => {
  expect(pathProblems({ ...NONE, failure: "fanotify is unavailable (EMFILE)" })).toMatchObject([
    { code: "pathWatchFailed", impact: "none", text: expect.stringContaining("EMFILE") },
  ]);
});

test("many findings become four problems, and the last counts the rest", () => {
  const written = Array.from({ length: 60 }, (_, i) => ({ path: `/srv/${i % 20}/${i}`, by: "a" }));
  const problems = pathProblems({ ...NONE, written });
  expect(problems.map(({ path }) => path)).toEqual(["/srv/0", "/srv/1", "/srv/2", "/srv/3"]);
  expect(problems[3]?.text).toContain("16 more");
});

test("a directory is no longer offered once a file in it is replicated, and its other files are", () => {
  const written = ["/srv/app/b", `${LAYER}/diff/srv/app/a`].map((path) => ({ path, by: "app" }));
  const covered = ["/srv/app/a"];
  const earlier = pathProblems({ ...NONE, written });
  expect(earlier[0]?.remedy).toContain("path add app /srv/app ");
  expect(withoutOutdated(earlier, covered)).toEqual([earlier[1]]);
  const current = pathProblems({ ...NONE, written, covered });
  expect(withoutOutdated(current, covered)[0]?.remedy).toContain("path add app /srv/app/b ");
});
