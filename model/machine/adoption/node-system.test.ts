import { expect, test } from "vitest";
import { DIVERTED_PROGRAMS } from "../boot-programs.ts";
import { type Change, heldBack, type NodeFacts } from "./node-system.ts";

const PACKAGED = [
  "/var/log/nginx",
  "/opt/shop/server",
  "/usr/lib/python3/yaml.py",
  "/usr/share/doc/a",
  "/var/www",
  "/var/www/html",
];
const NODE: NodeFacts = {
  needed: ["/srv/agent"],
  movedUnits: ["shop.service"],
  appended: [],
  isDirectory: (path) => path !== "/usr/share/doc/a" && path !== "/home/new",
  isPackaged: (path) => PACKAGED.includes(path),
};
const file = (path: string): Change => ({ path, kind: "file" });
const deleted = (path: string): Change => ({ path, kind: "deleted" });
const held = (changes: Change[], node = NODE): string[] =>
  heldBack(changes, node).map(({ path }) => path);

test.each([
  "/boot/vmlinuz-6.1.0-9",
  "/usr/lib/modules/6.1.0-9/ext4.ko",
  "/usr/lib/x86_64-linux-gnu/libc.so.6",
  "/usr/lib/python3/yaml.py",
  "/opt/mirrorfarm/README.md",
  "/srv/agent/main.js",
  "/etc/fstab",
  "/etc/netplan/50-cloud-init.yaml",
  "/etc/network/interfaces",
  "/etc/ssh/sshd_config",
  "/etc/shadow",
  "/etc/nftables.conf",
  "/etc/systemd/system/multi-user.target.wants/ssh.service",
  "/home/ann/.ssh/authorized_keys",
  "/etc",
  "/opt",
  "/srv",
])("the node's %s is neither replaced nor deleted", (path) => {
  expect([held([file(path)]), held([deleted(path)])]).toEqual([[path], [path]]);
});

test.each([
  file("/etc/nginx/nginx.conf"),
  file("/etc/systemd/system/shop.service.d/limits.conf"),
  file("/usr/share/nginx/html/upload.png"),
  file("/usr/lib/unifi/data/db"),
  file("/opt/shop/server"),
  file("/bootstrap/data"),
  deleted("/var/lib/postgresql/15/main/base/1/2"),
  { path: "/home/new", kind: "directory" } as const,
])("the application's $path returns", (change) => {
  expect(held([change])).toEqual([]);
});

test("a package transaction stays whole in the machine, but data returns", () => {
  const transaction = [
    ...["/var/lib/dpkg/status", "/etc/nginx/modules-enabled/new.conf", "/opt/shop/server"].map(
      file,
    ),
    file("/usr/lib/nginx/modules/new.so"),
    deleted("/var/log/nginx"),
    { path: "/usr/share/doc/a", kind: "directory" } as const,
    file("/usr/share/doc/a/copyright"),
  ];
  expect(heldBack([...transaction, file("/var/www/html/upload")], NODE)).toEqual(transaction);
});

test("a packaged directory gives way to the link that has replaced its parent", () => {
  expect(held([deleted("/var/www/html"), file("/var/www")])).toEqual([]);
});

test("accounts return only if the machine has merely added some", () => {
  expect(held([file("/etc/passwd")], { ...NODE, appended: ["/etc/passwd"] })).toEqual([]);
});

test("the diversions of a machine's boot stay in it, and are no package transaction", () => {
  const diversions = [
    ...DIVERTED_PROGRAMS.flatMap((path) => [path, `${path}.distrib`]),
    "/var/lib/dpkg/diversions",
    "/etc/kernel/install.d/00-00-machine.install",
  ];
  expect(held([...diversions, "/etc/shop.conf"].map(file))).toEqual(diversions);
});
