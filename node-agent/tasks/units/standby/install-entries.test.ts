import { hash } from "node:crypto";
import * as fs from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { Entry } from "#model/units/standby/manifest.ts";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";
import { installEntry } from "./install-entries.ts";
import { ReplacedFiles } from "./replaced-files.ts";

const ACCOUNT = 4321;

function setUp(sent = "new") {
  const folder = folderForTest("entries-");
  const replaced = new ReplacedFiles(join(folder, "state"), "shop");
  async function* fetch() {
    yield Buffer.from(sent);
  }
  const install = (name: string, change: Partial<Entry> = {}) =>
    installEntry(
      {
        path: join(folder, name),
        type: "file",
        mode: 0o4755,
        owner: "root",
        group: "root",
        content: hash("sha256", "new"),
        ...change,
      },
      { accounts: { idOf: (_, owner) => (owner === "shop" ? ACCOUNT : 0) }, replaced, fetch },
    );
  const read = (path: string) => fs.readFileSync(path, "utf8");
  fs.writeFileSync(join(folder, "file"), "old");
  return {
    folder,
    install,
    read,
    kept: (name: string) => join(folder, "state/modules/shop/aside", replaced.id, "1", name),
  };
}

describe.skipIf(!IS_PRIVILEGED)("a sync (needs root)", () => {
  test("keeps the file that it replaces", async () => {
    const { folder, install, read, kept } = setUp();
    fs.chownSync(join(folder, "file"), 1234, 1235);
    await install("file", { owner: "shop" });
    expect(fs.statSync(kept("file"))).toMatchObject({ uid: 1234, gid: 1235 });
    expect([read(join(folder, "file")), read(kept("file"))]).toEqual(["new", "old"]);
    expect(fs.statSync(join(folder, "file"))).toMatchObject({ uid: ACCOUNT, mode: 0o104755 });
  });

  test("leaves the old file and no other if the transfer is incomplete", async () => {
    const { folder, install, read } = setUp("ne");
    await expect(install("file")).rejects.toThrow("has changed during the copy");
    expect([fs.readdirSync(folder), read(join(folder, "file"))]).toEqual([["file"], "old"]);
  });

  test("replaces a link, and does not write through it", async () => {
    const { folder, install, read, kept } = setUp();
    fs.symlinkSync("file", join(folder, "link"));
    await install("link");
    expect([read(join(folder, "file")), fs.readlinkSync(kept("link"))]).toEqual(["old", "file"]);
  });

  test.each(["file", "directory"] as const)(
    "creates no %s behind another account's link",
    async (type) => {
      const { folder, install } = setUp();
      fs.mkdirSync(join(folder, "bystander"));
      fs.symlinkSync("bystander", join(folder, "link"));
      fs.lchownSync(join(folder, "link"), ACCOUNT, ACCOUNT);
      await expect(install("link/new", { type })).rejects.toThrow("belongs to uid 4321");
      expect(fs.readdirSync(join(folder, "bystander"))).toEqual([]);
    },
  );

  test("does not give root's rights to the program or link of an account that the node lacks", async () => {
    const { folder, install } = setUp();
    await install("program", { owner: "absent" });
    await install("link", { owner: "absent", type: "link", content: "/etc" });
    expect(fs.statSync(join(folder, "program")).mode).toBe(0o100755);
    expect(fs.lstatSync(join(folder, "link")).uid).not.toBe(0);
  });
});
