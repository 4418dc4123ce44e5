import { describe, expect, test } from "vitest";
import { loginState } from "./compare-accounts.ts";
import { compareNodes, type LocalState } from "./compare-nodes.ts";
import {
  type Difference,
  differenceLines,
  differenceProblems,
  isAddition,
  isSelected,
  unattended,
} from "./difference.ts";
import { type Entry, type Manifest, type ManifestAccount, neededPaths } from "./manifest.ts";

const entry = (change: Partial<Entry> = {}): Entry => ({
  path: "/a",
  type: "file",
  mode: 0o755,
  owner: "root",
  group: "root",
  content: "1",
  ...change,
});
const user = (change: Partial<ManifestAccount> = {}): ManifestAccount => ({
  kind: "uid",
  name: "ann",
  id: 1001,
  isLogin: true,
  user: { group: "ann", groups: [], home: "/", shell: "/bin/sh" },
  ...change,
});
const local = (change: Partial<ManifestAccount> = {}) => user({ password: "old", ...change });
const NAMES = { moduleId: "shop", peerId: "node1" };
const NODE = {
  scope: { units: [], replicated: [], ignored: [] },
  accounts: [],
  obsolete: [],
  received: [],
};

const mapOf = (entries: readonly Entry[]) => new Map(entries.map((one) => [one.path, one]));
const differenceTexts = (all: readonly Difference[]) => differenceLines(all, 200);
const compare = (
  { entries = [], ...manifest }: Partial<Manifest>,
  state: Partial<LocalState> = {},
  foreign: string[] = [],
) =>
  compareNodes(
    {
      manifest: {
        ...{ accounts: [], entries: [], images: [], packages: [], trees: [], repositories: [] },
        ...{ enabledUnits: [], jobTerms: { users: [], paths: [], programs: [] }, node: NODE },
        ...manifest,
      },
      entries: mapOf(entries),
      lackingJobs: [],
      foreign,
    },
    {
      ...{ entries: new Map(), accounts: [], imageIds: new Map(), olderPackages: new Set() },
      ...{ followed: new Set(), agreedLogins: {}, foreign: [], hasServed: false, ...state },
    },
  );

test.each([
  [{}, {}, []],
  [{}, { content: "2" }, ["/a differs"]],
  [{}, { mode: 0o644 }, ["/a has other permissions"]],
  [{ capability: "x" }, {}, ["/a has other permissions"]],
  [{ owner: "ann" }, {}, ["/a belongs to root instead of ann"]],
  [{ owner: "unknown" }, {}, []],
  [{ owner: "unknown", mode: 0o4755 }, {}, []],
  [{ group: "ann" }, {}, ["/a has the group root instead of ann"]],
  [{ type: "link" }, { type: "link", content: "2" }, ["/a leads to 2 instead of 1"]],
  [{ type: "link" }, {}, ["/a is not a link"]],
  [{ type: "directory" }, { type: "link" }, []],
  [{ type: "parent", owner: "ann" }, { type: "directory" }, []],
  [{ type: "empty" }, { content: "2" }, []],
] as const)("an entry %j against %j: %j", (wanted, found, expected) => {
  const state = {
    entries: new Map([["/a", entry(found)]]),
    accounts: [local(), local({ kind: "gid" })],
  };
  const manifest = { entries: [entry(wanted)], accounts: state.accounts };
  expect(differenceTexts(compare(manifest, state))).toEqual(expected);
});

test.each([
  ["root", []],
  ["ann", ["/a/b is not a directory"]],
])(
  "a link stands for a directory with entries only below a folder of root: %s",
  (owner, expected) => {
    const [folder, file] = [entry({ type: "directory", owner }), entry({ path: "/a/b/c" })];
    const entries = [folder, entry({ path: "/a/b", type: "directory" }), file];
    const found = [folder, entry({ path: "/a/b", type: "link" }), file];
    const state = { entries: new Map(found.map((one) => [one.path, one])) };
    expect(differenceTexts(compare({ entries }, state))).toEqual(expected);
  },
);

test.each([
  [[], true],
  [[local({ name: "bob" })], false],
  [[local()], false],
])("a machine with the accounts %j is empty: %s", (accounts, expected) => {
  const manifest = { accounts: [user({ password: "new" })], entries: [entry()] };
  expect(compare(manifest, { accounts }).every(isAddition)).toBe(expected);
});

test("a missing directory stands for its content", () => {
  const entries = [entry({ type: "directory" }), entry({ path: "/a/b" }), entry({ path: "/ab" })];
  expect(differenceTexts(compare({ entries }))).toEqual(["/a is missing", "/ab is missing"]);
});

describe("without a command", () => {
  test.each([
    ["a new login user follows", {}, [], ["account", "login"]],
    ["a password follows", {}, [local()], ["login"]],
    ["a service account waits", { isLogin: false }, [], []],
    ["a user whose id is taken waits", {}, [local({ name: "bob" })], []],
    ["a user with another id waits", {}, [local({ id: 1002 })], []],
  ] as const)("%s", (_, change, accounts, kinds) => {
    const differences = compare({ accounts: [user({ password: "new", ...change })] }, { accounts });
    expect(differences).not.toEqual([]);
    expect(unattended(differences).map(({ kind }) => kind)).toEqual(kinds);
  });
});

test.each([
  [false, ["user ann has uid 5 instead of 1001"]],
  [true, []],
])("an account that owns no data may have another id: %s", (hasAnyId, expected) => {
  const accounts = [local({ id: 5 })];
  expect(differenceTexts(compare({ accounts: [user({ hasAnyId })] }, { accounts }))).toEqual(
    expected,
  );
});

test("an administrator of this node is no difference", () => {
  expect(
    compare(
      { accounts: [user({ password: "new" })] },
      { accounts: [local({ id: 5, isAdministrator: true })] },
    ),
  ).toEqual([]);
});

test.each([
  ["extra", undefined, [["systemDiffers", undefined]]],
  ["pinned", "0", [["standbyDiffers", undefined]]],
  ["pinned", "2", [["systemDiffers", undefined]]],
  ["needed", undefined, [["standbyDiffers", true]]],
] as const)(
  "a package that is %s, with version %s on the standby, is named",
  (role, own, expected) => {
    const version = (content: string) => entry({ path: "/packages/a", type: "other", content });
    const differences = compare(
      { packages: [{ name: "a", version: "1", role }], entries: [version("1")] },
      {
        entries: mapOf(own ? [version(own)] : []),
        olderPackages: new Set(own === "0" ? ["a"] : []),
      },
    );
    const problems = differenceProblems(differences, NAMES);
    expect(problems.map(({ code, failsDoctor }) => [code, failsDoctor])).toEqual(expected);
  },
);

test.each([
  ["/opt/shop/a", "differs", "application"],
  ["/usr/lib/node_modules/pm2", "is missing", "software"],
  ["/var/log/mailer", "is missing", "software"],
  ["/usr/local/bin/backup", "differs", "node"],
  ["/usr/lib/systemd/system/other.service", "is missing", "node"],
  ["/usr/lib/sysctl.d/a.conf", "is missing", "node"],
  ["/etc/tmpfiles.d/other.conf", "is missing", "node"],
  ["/opt/other/state", "is missing", "node"],
  ["/usr/local/mysql/data", "is missing", "node"],
  ["/etc/sudoers.d/a", "is missing", "node"],
  ["/usr/local/share/ca-certificates/a.crt", "is missing", "node"],
  ["/var/lib/other/a", "differs", "path"],
  ["/opt/shop/own", "is only on this node", "path"],
])("%s that %s has the scope %s", (path, state, scope) => {
  const entries = state === "is only on this node" ? [] : [entry({ path })];
  const own = state === "is missing" ? [] : [entry({ path, content: "2" })];
  const differences = compare({ entries, trees: ["/opt/shop"] }, { entries: mapOf(own) });
  expect(differences).toMatchObject([{ text: `${path} ${state}`, scope }]);
  expect(
    [{}, { all: true }, { paths: [path] }].map((flags) =>
      differences.every((one) => isSelected(one, flags)),
    ),
  ).toEqual([scope === "application" || scope === "software", scope !== "path", true]);
});

test.each([
  ["has too many files", [entry({ path: "/opt/shop/*", type: "other" })], []],
  ["has become read-only", [], ["/opt"]],
])(
  "no sync removes the files of a directory that %s on the serving node",
  (_, entries, foreign) => {
    const path = "/opt/shop/a";
    const state = { entries: mapOf([entry({ path })]), followed: new Set([path]) };
    const differences = compare({ entries, trees: ["/opt/shop"] }, state, foreign);
    expect(differenceTexts(differences)).toContain(`${path} is not compared`);
    expect(differences.filter((one) => isSelected(one, { all: true, paths: ["/opt"] }))).toEqual(
      [],
    );
  },
);

test("no sync restores a drop-in that was deleted before a failover", () => {
  const manifest = { entries: [entry()], trees: ["/a"], node: { ...NODE, obsolete: ["/a"] } };
  const differences = compare(manifest);
  expect(differences.filter((one) => isSelected(one, { all: true }))).toEqual([]);
  expect(differenceProblems(differences, NAMES)).toMatchObject([
    { failsDoctor: true, text: expect.stringContaining("/a was deleted on this node") },
  ]);
});

test("a drop-in that was deleted while its first node was down is obsolete there", () => {
  const manifest = { trees: ["/a"], node: { ...NODE, received: ["/a"] } };
  expect(compare(manifest, { entries: mapOf([entry()]) })).toMatchObject([
    { text: "/a is obsolete", scope: "application" },
  ]);
});

describe("a revoked access", () => {
  const before = local({
    aging: ["1", "", "", "", "", ""],
    user: { group: "ann", groups: ["sales"], home: "/", shell: "/bin/sh" },
  });
  const agreedLogins = { ann: loginState(before) };
  const REVOCATIONS: [string, ManifestAccount[]][] = [
    ["deletion", []],
    ["expiry", [{ ...before, aging: ["1", "", "", "", "", "1"] }]],
    ["lock", [{ ...before, password: "!old" }]],
    ["removal from a group", [{ ...before, user: user().user }]],
  ];
  const sales = local({ kind: "gid", name: "sales", user: null });
  const between = (serving: ManifestAccount[], standby: ManifestAccount[]) =>
    compare(
      { accounts: [sales, ...serving], node: NODE },
      { accounts: [sales, ...standby], agreedLogins },
    );

  test.each(REVOCATIONS)("follows without a command: %s", (_, accounts) => {
    expect(unattended(between(accounts, [before]))).toMatchObject([{ path: "/accounts/ann" }]);
  });

  test.each(REVOCATIONS)("is not undone by a node that has missed it: %s", (_, accounts) => {
    const differences = between([before], accounts);
    expect(unattended(differences)).toEqual([]);
    expect(differenceProblems(differences, NAMES)).toMatchObject([{ failsDoctor: true }]);
  });

  test.each(REVOCATIONS)("is not undone by a new password on that node: %s", (_, accounts) => {
    const differences = between([{ ...before, password: "new" }], accounts);
    expect(unattended(differences)).toEqual([]);
    expect(differenceProblems(differences, NAMES)).toMatchObject([{ failsDoctor: true }]);
  });
});

test("a user that only the standby has ever had is named, and never deleted", () => {
  expect(compare({ node: NODE }, { accounts: [local()] })).toMatchObject([
    { text: "user ann is only on this node", scope: "manual" },
  ]);
});

test("a long list is grouped by directory, and drops nothing", () => {
  const entries = Array.from({ length: 300 }, (_, at) => entry({ path: `/etc/${at % 2}/${at}` }));
  expect(differenceTexts(compare({ entries }))).toEqual([
    "/etc/0 has 150 differences",
    "/etc/1 has 150 differences",
  ]);
});

test("an ignored directory is created, and nothing in it or in the mirror is copied", () => {
  const paths = [
    { path: "/data/a", kind: "tree" },
    { path: "/own", kind: "directory" },
    { path: "/own/b", kind: "tree" },
  ] as const;
  expect(neededPaths(paths, { replicated: ["/data"], ignored: ["/own"] })).toEqual([paths[1]]);
});

describe("a file that the serving node has lost", () => {
  const PROGRAM = "/opt/shop/bin/shop";
  const tree = [
    entry({ path: "/opt/shop", type: "directory" }),
    entry({ path: PROGRAM }),
    entry({ path: "/opt/shop/library" }),
  ];
  const packaged = entry({ path: "/usr/sbin/vsftpd", packaged: "pristine" });

  test.each([
    ["a package's file", packaged.path, [entry({ ...packaged, type: "absent" })], [packaged]],
    ["a unit's program", PROGRAM, tree.filter(({ path }) => path !== PROGRAM), tree],
    ["the directory of a unit's program", "/opt/shop", [], tree],
  ])("is that node's fault, and no sync removes it: %s", (_, path, entries, own) => {
    const differences = compare(
      { entries, programs: [PROGRAM], trees: ["/opt/shop"] },
      { entries: mapOf(own), followed: new Set(own.map((one) => one.path)) },
    );
    expect(differences.filter((one) => isSelected(one, { all: true, paths: [path] }))).toEqual([]);
    expect(differenceProblems(differences, NAMES)).toMatchObject([
      {
        text: `node1 has lost files that this node still has: ${path}`,
        remedy: expect.stringContaining("restore them on node1"),
      },
    ]);
  });
});

test("no sync removes the changed file of a package that only the standby has", () => {
  const state = { entries: mapOf([entry({ packaged: "changed" })]), followed: new Set(["/a"]) };
  expect(compare({}, state)).toMatchObject([{ text: "/a is only on this node", scope: "manual" }]);
});

test.each([
  ["/opt/shop/a", true],
  ["/opt/library/a", undefined],
])("only --path replaces %s if it is newer on a former primary", (path, failsDoctor) => {
  const manifest = { entries: [entry({ path, changedAtMs: 1 })], trees: ["/opt/shop"] };
  const entries = mapOf([entry({ path, content: "2", changedAtMs: 2 })]);
  const selected = (hasServed: boolean) =>
    [{ all: true }, { paths: [path] }].map((flags) =>
      compare(manifest, { entries, hasServed }).some((one) => isSelected(one, flags)),
    );
  expect([selected(true), selected(false)]).toEqual([
    [false, true],
    [true, true],
  ]);
  const problems = differenceProblems(compare(manifest, { entries, hasServed: true }), NAMES);
  expect(problems.map((one) => [one.text, one.remedy, one.failsDoctor])).toEqual([
    [
      expect.stringContaining(`differs from node1: ${path} is newer on this node`),
      expect.stringContaining("switch back first"),
      failsDoctor,
    ],
  ]);
});

test("status names a changed file before large trees and paths that are not compared", () => {
  const many = (pathOf: (at: number) => string, change: Partial<Entry> = {}) =>
    Array.from({ length: 10 }, (_, at) => entry({ path: pathOf(at), ...change }));
  const entries = [
    ...many((at) => `/opt/a${at}/*`, { type: "other" }),
    ...many((at) => `/opt/big/${at}`),
    ...many((at) => `/opt/c${at}`),
    entry({ path: "/opt/library/a" }),
  ];
  const own = mapOf([entry({ path: "/opt/library/a", content: "2" })]);
  expect(differenceProblems(compare({ entries }, { entries: own }), NAMES)[0]?.text).toMatch(
    /^this node's system differs from node1: \/opt\/library\/a differs, \/opt\/c0 is missing/,
  );
});

test.each([
  [[], ["the home directory /home/ann is not replicated: add it with mirrorfarm module path add"]],
  [["/home"], []],
])("a login user's home is named unless the mirror has it: %j", (replicated, expected) => {
  const ann = user({ user: { group: "ann", groups: [], home: "/home/ann", shell: "/bin/sh" } });
  const entries = [entry({ path: "/home/ann", type: "directory" })];
  const node = { ...NODE, scope: { ...NODE.scope, replicated } };
  const state = { accounts: [ann], entries: mapOf(entries) };
  expect(differenceTexts(compare({ accounts: [ann], entries, node }, state))).toEqual(expected);
});

test("an unattended build adds libraries and log directories, but no other service's program", () => {
  const needed = ["/opt/shop", "/usr/local/lib/python3/a.py", "/var/log/mailer"];
  const entries = [...needed, "/usr/local/bin/backup", "/usr/lib/other/agent"].map((path) =>
    entry({ path }),
  );
  const selected = compare({ entries, trees: ["/opt/shop"] }).filter((one) =>
    isSelected(one, { isUnattended: true }),
  );
  expect(selected.map(({ path }) => path)).toEqual(needed);
});

test("a newer file of the former primary rules out Protected only if the application needs it", () => {
  const codes = (scope: "application" | "node") => {
    const newer = { kind: "entry", entry: undefined, reason: "newer", needsPath: true } as const;
    const difference = { ...newer, scope, path: "/etc/a", text: "/etc/a is newer" };
    const problems = differenceProblems([difference], { moduleId: "shop", peerId: "node1" });
    return problems.map(({ code }) => code);
  };
  expect([codes("application"), codes("node")]).toEqual([["standbyDiffers"], ["systemDiffers"]]);
});
