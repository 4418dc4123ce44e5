/** Runs `patch-machine` in a scratch folder. Its PATH has stand-ins, and no real package manager. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readInstallerFiles } from "../../functions/access/nodes/installer-files.ts";
import { folderForTest } from "../../test/setup/temporary-folder.ts";

const SCRIPTS = join(import.meta.dirname, "system/usr/lib/mirrorfarm");
const REAL_TOOLS =
  "awk cat chmod cp find grep ls md5sum mkdir mv paste rm sed seq sh sort tail timeout touch tr wc xargs";
const TOOLS = {
  sync: "",
  sleep: "",
  journalctl: "echo unknown directive",
  systemctl: `case $1 in
    list-units) [ "$(cat ~/version)" != "$BROKEN" ] || echo shop.service ;;
    is-system-running) echo running ;;
    reboot) rm -f ~/reboot-required ;;
  esac`,
};
/** The repository offers version 2 of shop, which asks for a restart. */
const INSTALL = "echo 2 > ~/version; touch ~/reboot-required";
const MANAGERS = {
  apt: {
    "apt-get": `[ -z "$ERROR" ] || { echo "$ERROR" >&2; exit 100; }
      case $* in
        *--simulate*) [ "$(cat ~/version)" = 2 ] || echo Inst shop ;;
        *--download-only* | *update) ;;
        *) ${INSTALL} ;;
      esac`,
    dpkg: "case $* in --print-architecture) echo amd64 ;; *--pending) rm ~/updates/* ;; esac",
    "dpkg-query":
      "case $* in *Status-Status*) echo installed ;; --listfiles*) echo ~/absent ;; esac",
    "dpkg-deb": 'for last; do :; done; cp ~/version "$last"',
  },
  dnf: {
    dnf: `[ -z "$ERROR" ] || { echo "$ERROR" >&2; exit 1; }
      case $* in
        *history*) echo "$(cat ~/version) | install" ;;
        *repoquery*) [ "$(cat ~/version)" = 2 ] || echo shop ;;
        *--downloadonly*) ;;
        *) ${INSTALL} ;;
      esac`,
  },
};
const WAY_BACK = { apt: "packages/shop.deb", dnf: "history rollback 1\n" };
const BOTH = ["apt", "dnf"] as const;

type Variables = Readonly<Record<string, string>>;

function setUp(manager: keyof typeof MANAGERS, always: Variables = {}) {
  const home = folderForTest("patch-machine-");
  const [bin, folder] = [join(home, "bin"), join(home, "patch")];
  for (const name of ["bin", "updates"]) mkdirSync(join(home, name));
  for (const name of REAL_TOOLS.split(" ")) symlinkSync(`/usr/bin/${name}`, join(bin, name));
  for (const [name, code] of Object.entries({ ...TOOLS, ...MANAGERS[manager] }))
    writeFileSync(join(bin, name), `#!/bin/sh\n${code}\n`, { mode: 0o755 });
  writeFileSync(join(home, "version"), "1\n");
  const input = ["upgrade-functions", "patch-machine"]
    .reduce((all, name) => all + readFileSync(join(SCRIPTS, name)), readInstallerFiles().functions)
    .replaceAll(/\/(proc|run|var\/lib\/dpkg)\//g, `${home}/`);
  const defaults = { REBOOT: "auto", WANTED: "", SCRIPT: "", PORTS: "", TRIAL: "", ...always };
  const run = (action: string, variables: Variables = {}): string => {
    const env = {
      ...defaults,
      ...variables,
      PATH: bin,
      HOME: home,
      FOLDER: folder,
      ACTION: action,
    };
    const { stdout, stderr } = spawnSync("/bin/sh", ["-c", input], { env, encoding: "utf8" });
    return /^mirrorfarm-result: (.*)/m.exec(stdout)?.[1] ?? `crashed ${stdout}${stderr}`;
  };
  const undo = (): string => readFileSync(join(folder, "undo"), "utf8");
  return { home, run, undo };
}

test.for(BOTH)("if %s cannot list the change, the upgrade fails before the script", (manager) => {
  const { home, run } = setUp(manager);
  const delivery = { WANTED: "shop=2", SCRIPT: "touch migrated" };
  const result = run("upgrade", { ...(manager === "apt" && delivery), ERROR: "not found" });
  expect(result).toMatch(/^crashed .*not found/s);
  expect(existsSync(join(home, "migrated"))).toBe(false);
});

test("after an interrupted dpkg, the machine does not count as up to date", () => {
  const { home, run } = setUp("apt");
  writeFileSync(join(home, "version"), "2\n");
  writeFileSync(join(home, "updates/0001"), "");
  expect(run("download")).toMatch(/^done/);
  expect(run("upgrade")).toMatch(/^done/);
  expect(existsSync(join(home, "updates/0001"))).toBe(false);
});

test.for(BOTH)("with %s, a repetition of an unhealthy change keeps the way back", (manager) => {
  const { run, undo } = setUp(manager, { BROKEN: "2" });
  for (const _attempt of [1, 2]) {
    expect([run("upgrade"), run("confirm")].join()).toMatch(
      /^done .*,failed .*shop.service has failed. Its last output: unknown directive$/,
    );
    expect(undo()).toContain(WAY_BACK[manager]);
  }
});

test.for(BOTH)("with %s, a repetition of a failed script keeps the way back", (manager) => {
  const { run, undo } = setUp(manager, { WANTED: "shop", SCRIPT: "exit 3" });
  for (const _attempt of [1, 2]) {
    expect(run("upgrade")).toContain("exited with 3");
    expect(undo()).toContain(WAY_BACK[manager]);
  }
});

test.for(["", "shop"])(
  "if a patch of '%s' has ended before its restart, the next one restarts and keeps the way back",
  (wanted) => {
    const { run, undo } = setUp("apt", { WANTED: wanted });
    const states = (...actions: string[]) => actions.map((action) => run(action).split(" ")[0]);
    expect(states("upgrade", "confirm")).toEqual(["done", "done"]);
    expect(run("reboot", { REBOOT: "never" })).toContain("not allowed");
    expect(states("download", "upgrade", "confirm")).toEqual(["done", "done", "done"]);
    expect(undo()).toContain(WAY_BACK.apt);
    expect(states("reboot", "confirm", "download")).toEqual(["rebooting", "done", "skipped"]);
  },
);

test("the way back of a completed patch is no part of the next one", () => {
  const { home, run, undo } = setUp("apt", { WANTED: "shop" });
  for (const action of ["upgrade", "confirm", "reboot", "confirm"]) run(action);
  expect(undo()).toContain(WAY_BACK.apt);
  writeFileSync(join(home, "reboot-required"), "");
  expect(run("download")).toMatch(/^skipped/);
  expect(run("upgrade", { SCRIPT: "true" })).toMatch(/^done/);
  expect(undo()).not.toContain(WAY_BACK.apt);
});

test("a script that fills the disk passes its check", () => {
  const { run } = setUp("apt", { SCRIPT: "rm ~/bin/touch" });
  expect([run("upgrade"), run("confirm")].join()).toMatch(/^done .*,done /);
});
