// @module-tag extra
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForTest } from "../../../setup/temporary-folder.ts";

const CHECKER = join(import.meta.dirname, "../../../../modules/qemu/bin/checker.sh");

// A second user network on the same hub stands in for the guest. It serves only port 7001.
const SCRIPT = `ip link set lo up
  qemu-system-x86_64 -machine none -display none -daemonize -monitor pipe:monitor \
    -net user,hostfwd=tcp::7001-:7001,hostfwd=tcp::7002-10.0.2.16:7002 \
    -net user,restrict=on,host=10.0.2.8,dns=10.0.2.9,dhcpstart=10.0.2.50,guestfwd=tcp:10.0.2.15:7001-cmd:cat
  export BRIDGE= READY_COMMAND=
  for attempt in 1 2 3 4 5; do PORTS=7001 ${CHECKER} monitor >/dev/null && echo answered && break; done
  PORTS=7001,7002 ${CHECKER} monitor`;

test("a forwarded port counts only if the guest accepts the connection", () => {
  const cwd = folderForTest("mirrorfarm-guest-");
  execFileSync("mkfifo", ["monitor.in", "monitor.out"], { cwd });
  const namespaces = ["--net", "--pid", "--fork", "--kill-child"];
  const result = spawnSync("unshare", [...namespaces, "sh", "-c", SCRIPT], {
    cwd,
    encoding: "utf8",
    timeout: 60_000,
  });
  expect([result.status, result.stdout], result.stderr).toEqual([
    1,
    "answered\nthe guest does not accept connections on port 7002\n",
  ]);
});
