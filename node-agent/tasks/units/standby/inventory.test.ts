import { hash } from "node:crypto";
import * as fs from "node:fs";
import { dirname } from "node:path";
import { expect, test, vi } from "vitest";
import { InventoryCopy } from "#model/units/standby/inventory.ts";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";
import { Inventory } from "./inventory.ts";

const PACKAGED = { "/usr/bin/tool": "tool", "/usr/bin/other": "other" };

function newNode() {
  const root = fs.realpathSync(folderForTest("inventory-"));
  const put = (path: string, text: string) => {
    fs.mkdirSync(dirname(root + path), { recursive: true });
    fs.writeFileSync(root + path, text);
  };
  for (const [path, text] of Object.entries(PACKAGED)) put(path, text);
  const sums = Object.entries(PACKAGED).map(
    ([path, text]) => `${hash("md5", text)}  ${path.slice(1)}\n`,
  );
  put("/var/lib/dpkg/status", "Package: tool\nStatus: install ok installed\nVersion: 1\n");
  put("/var/lib/dpkg/info/tool.md5sums", sums.join(""));
  put("/var/lib/dpkg/info/tool.list", ["/usr", "/usr/bin", ...Object.keys(PACKAGED)].join("\n"));
  const [inventory, copy] = [new Inventory(root), new InventoryCopy()];
  const list = (replicated: string[] = []) => {
    inventory.refresh({ stamp: "1", replicated, ignored: [], mounts: [] });
    copy.apply(inventory.changesSince(copy.cursor));
    return [...copy.entries.values()]
      .filter(({ type }) => type !== "directory")
      .map(({ path, type }) => `${path} ${type}`)
      .sort();
  };
  return { root, put, list, inventory, copy };
}

test("an inventory has the packages and what differs from them, without identity, logs and replicated paths", () => {
  const { root, put, list, copy } = newNode();
  expect(list()).toEqual(["/packages/tool other"]);
  for (const path of [
    "/etc/machine-id",
    "/var/log/shop/a.txt",
    "/srv/shop/a",
    "/opt/a/b",
    "/usr/bin/tool",
  ])
    put(path, "new");
  fs.utimesSync(`${root}/usr/bin/tool`, 4e9, 4e9);
  fs.rmSync(`${root}/usr/bin/other`);
  fs.writeFileSync(Buffer.from(`${root}/opt/f\xfcr`, "latin1"), "");
  expect(list(["/srv/shop"])).toEqual([
    "/opt/a/b file",
    "/opt/f\ufffdr other",
    "/packages/tool other",
    "/usr/bin/other absent",
    "/usr/bin/tool file",
  ]);
  expect(copy.entries.has("/var/log/shop")).toBe(true);
});

test("an inventory leaves out the networks that Compose creates, and has those of an administrator", () => {
  const { put, list } = newNode();
  const network = (labels: object) => JSON.stringify({ name: "net", labels }, null, 5);
  const [podman = "", docker = ""] = ["io.podman", "com.docker"].map((tool) =>
    network({ [`${tool}.compose.project`]: "shop" }),
  );
  put("/etc/containers/networks/shop_default.json", podman);
  put("/etc/cni/net.d/shop_default.conflist", docker);
  put("/etc/containers/networks/own.json", network({}));
  put("/etc/shop/labels.json", podman);
  expect(list()).toEqual([
    "/etc/containers/networks/own.json file",
    "/etc/shop/labels.json file",
    "/packages/tool other",
  ]);
});

test("an inventory follows directories that are moved, replaced and removed", () => {
  const { root, put, list } = newNode();
  for (let index = 0; index < 100; index += 1) put(`/opt/a/${index}/file`, "");
  list();
  fs.renameSync(`${root}/opt/a`, `${root}/opt/b`);
  put("/opt/a/7/new", "");
  expect(list().filter((line) => line.includes("/7/"))).toEqual([
    "/opt/a/7/new file",
    "/opt/b/7/file file",
  ]);
  put("/opt/b/99/later", "");
  expect(list()).toContain("/opt/b/99/later file");
  fs.rmSync(`${root}/opt`, { recursive: true });
  expect(list()).toEqual(["/packages/tool other"]);
});

test("an idle inventory reads no file, and reports no change", () => {
  const { put, list, inventory, copy } = newNode();
  put("/opt/a/b", "text");
  const read = vi.spyOn(inventory.reader, "contentOf");
  list();
  const first = read.mock.results.map(({ value }) => value);
  read.mockClear();
  list();
  expect(read.mock.results.filter(({ value }) => !first.includes(value))).toEqual([]);
  expect(inventory.changesSince(copy.cursor).directories).toEqual([]);
});

test("a peer cannot look up the content of the node's identity", () => {
  const { put, list, inventory } = newNode();
  for (const path of ["/etc/shadow", "/var/lib/mirrorfarm/a/key"]) put(path, "secret");
  list();
  const entries = inventory.lookUp(["/etc/shadow", "/var/lib/mirrorfarm/a/key", "/usr/bin/tool"]);
  expect(entries.map(({ type }) => type)).toEqual(["empty", "empty", "file"]);
});
