/** Runs the real find, chown, usermod and groupmod on a scratch root. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { beforeEach, describe, expect, test } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import type { Account } from "../../../platform/account.ts";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";
import { type AccountPorts, setIds, settleIds } from "./account-ids.ts";
import { runTool } from "./id-tools.ts";

const USER: Account = { kind: "uid", name: "db", id: 42_001 };
const DESIRED: Account[] = [USER, { kind: "gid", name: "db", id: 42_002 }];
const TREE = `mkdir -p etc proc/7 data 'nfs[1]' var/lib/docker
  echo db:x:41001:41002::/nonexistent:/bin/sh > etc/passwd; echo db:x:41002: > etc/group
  touch data/table log; ln -s '../nfs[1]' data/link
  chown -hR 41001:41002 data nfs* var/lib/docker; chown 41001:4 log; chmod 2750 data
  chmod 6755 data/table`;
const STATE =
  "cat etc/passwd etc/group; stat -c '%n %u:%g' data/* log nfs* var/lib/*; stat -c %a data data/table";
const CHANGED = `db:x:42001:42002::/nonexistent:/bin/sh
db:x:42002:
data/link 42001:42002
data/table 42001:42002
log 42001:4
nfs[1] 41001:41002
var/lib/docker 41001:41002
2750
6755
`;

let ports: AccountPorts;
const exec = (command: string, args: readonly string[]): string =>
  execFileSync(command, args, { cwd: ports.root, env: { PATH: "/usr/sbin:/usr/bin" } }).toString();
const shell = (script: string): string => exec("sh", ["-ec", script]);

beforeEach(() => {
  const root = folderForTest("mirrorfarm-ids-");
  ports = {
    root,
    journal: join(root, "journal"),
    resolve: async () => [],
    mounts: () => [{ path: join(root, "nfs[1]"), type: "nfs4", isReadOnly: false }],
    confirm: async () => undefined,
    async run(command, args) {
      if (command === "sync") {
        // Without a path, it would flush every file system.
        expect(args).toEqual(["--file-system", root]);
        return exec(command, [root]);
      }
      return exec(command, command === "find" ? args : ["--prefix", root, ...args]);
    },
  };
  shell(TREE);
});

describe.skipIf(!IS_PRIVILEGED)(`changing ids${IS_PRIVILEGED ? "" : " (needs root)"}`, () => {
  test.each(["+42001", "usermod", ":+42002", "groupmod", "sync"])(
    "continues after an interruption at %s",
    async (step) => {
      const run: AccountPorts["run"] = (command, args) =>
        [command, ...args].includes(step)
          ? Promise.reject(new Error("cut"))
          : ports.run(command, args);
      await expect(setIds({ ...ports, run }, DESIRED)).rejects.toThrow("cut");
      if (step === "groupmod") shell("echo db:x:42002: > etc/group");
      await expect(setIds(ports, [{ ...USER, id: 43_000 }])).rejects.toThrow("unfinished");
      expect(await setIds(ports, DESIRED)).toBe(true);
      expect(shell(STATE)).toBe(CHANGED);
      expect(await setIds(ports, DESIRED)).toBe(false);
    },
  );

  test.each([
    ["usermod", false],
    ["sync", true],
  ])(
    "an unattended change that fails at %s leaves account and files equal",
    async (step, isKept) => {
      const before = shell(STATE);
      const run: AccountPorts["run"] = (command, args) =>
        command === step ? Promise.reject(new Error("cut")) : ports.run(command, args);
      await expect(setIds({ ...ports, run, isUnattended: true }, DESIRED)).rejects.toThrow("cut");
      await settleIds(ports);
      expect(shell(STATE)).toBe(isKept ? CHANGED : before);
      expect(shell("ls")).not.toContain("journal");
    },
  );

  test("a damaged journal is not taken for a finished change", async () => {
    shell("echo damaged >journal");
    await expect(settleIds(ports)).rejects.toThrow("does not match its checksum");
  });

  test("an operator's unfinished change is left for the operator", async () => {
    const run: AccountPorts["run"] = (command, args) =>
      command === "usermod" ? Promise.reject(new Error("cut")) : ports.run(command, args);
    await expect(setIds({ ...ports, run }, DESIRED)).rejects.toThrow("cut");
    const before = shell(`${STATE}; ls`);
    await settleIds(ports);
    expect(shell(`${STATE}; ls`)).toBe(before);
  });

  test("a directory that vanishes is skipped, but other errors of find are not", async () => {
    const { signal } = new AbortController();
    const data = join(ports.root, "data");
    const removing = [data, "-print", "-exec", "rm", "-r", data, ";"];
    expect(await runTool("find", removing, signal)).toBe(`${data}\n`);
    const notDirectory = join(ports.root, "log/x");
    await expect(runTool("find", [data, notDirectory], signal)).rejects.toThrow("Not a directory");
  });

  const mount = { path: "/data", type: "fuse.mirrorfarm", isReadOnly: true };
  test.each<[string, string, Partial<AccountPorts>]>([
    ["belongs to sshd", ":", { resolve: async () => [{ ...USER, name: "sshd" }] }],
    ["is being replicated", ":", { mounts: () => [mount] }],
    ["declined", ":", { confirm: () => Promise.reject(new Error("declined")) }],
    ["runs with gid", "echo 'Groups: 4 41002' > proc/7/status", {}],
    ["several accounts", "echo twin:x:41002: >> etc/group", {}],
    ["not in /etc/group", ": > etc/group", {}],
  ])("is refused with '%s', and changes nothing", async (message, script, overrides) => {
    const before = shell(`${script}; ${STATE}; ls`);
    await expect(setIds({ ...ports, ...overrides }, DESIRED)).rejects.toThrow(message);
    expect(shell(`${STATE}; ls`)).toBe(before);
  });
});
