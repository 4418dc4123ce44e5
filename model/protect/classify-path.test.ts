import { expect, test } from "vitest";
import { absolutePathsIn, mentions, withoutComments } from "../units/plan/named-paths.ts";
import { classifyPath } from "./classify-path.ts";

test.each([
  ["/var/lib/app/data.db", "state"],
  ["/var/lib/app/000003.log", "state"],
  ["/var/lib/app/topic-0/00000000000000000000.log", "state"],
  ["/var/logistics/orders", "state"],
  ["/var/lib/containers/storage/volumes/shop_data/_data/dump.rdb", "state"],
  ["/etc/app/app.conf", "configuration"],
  ["/etc/ssh/sftp_host_ed25519_key", "configuration"],
  ["/opt/app/server.log.1", "log"],
  ["/var/log/app/current", "log"],
  ["/var/cache/app/index", "cache"],
  ["/var/tmp/upload", "temporary"],
  ["/var/lib/app/app.pid", "runtime"],
  ["/usr/lib/app/plugin.so", "program"],
  ["/var/lib/containers/storage/overlay/0a1b/merged/data", "program"],
  ["/etc/shadow", "node"],
  ["/etc/ssh/ssh_host_rsa_key", "node"],
  ["/var/lib/mirrorfarm/node.json", "node"],
])("%s is of the kind %s", (path, kind) => {
  expect(classifyPath(path, "ext4").kind).toBe(kind);
});

test.each([
  ["tmpfs", "runtime"],
  ["nfs4", "shared"],
  ["fuse.mirrorfarm", "shared"],
])("data on %s is of the kind %s", (fileSystem, kind) => {
  expect(classifyPath("/srv/data", fileSystem).kind).toBe(kind);
});

test.each([
  ["alias_maps = hash:/etc/aliases, nis:mail", "/etc/aliases"],
  ["mail_location = mbox:~/mail:INBOX=/var/mail/%u", "/var/mail"],
  ["ssl_key = </etc/app/private/key.pem", "/etc/app/private/key.pem"],
  ["<dir>/srv/données</dir>", "/srv/données"],
  ['{"data": "/srv/100% mine"}', "/srv/100% mine"],
  ["path = /srv/shared files", "/srv/shared files"],
  ["include /etc/app/conf.d/*.conf;", "/etc/app/conf.d"],
  ["-Ddata.dir=/data/app/", "/data/app"],
  ["url = sqlite:///srv/app/app.db", "/srv/app/app.db"],
])("%s names %s", (line, path) => {
  expect(absolutePathsIn(withoutComments(line))).toContain(path);
});

test.each([
  "# path = /srv/old",
  "; path = /srv/old",
  "port = 1 # was /srv/old",
  "<!--\n<dir>/srv/old</dir>\n-->",
  "url = http://example.com/srv/old",
  "path = data/srv/old",
  "<dir>relative</dir>",
])("%j names no path", (text) => {
  expect(absolutePathsIn(withoutComments(text))).toEqual([]);
});

test("an address is not mentioned by a longer one", () => {
  expect(mentions("bind 10.0.0.1:80", "10.0.0.1")).toBe(true);
  expect(mentions("bind 10.0.0.11 110.0.0.1 10x0.0.1", "10.0.0.1")).toBe(false);
});
