import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { connect } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import type { HttpCheck } from "#model/module/config.ts";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { onProcessExit } from "../../platform/linux/process-exit.ts";
import { withoutChildren } from "../processes/unit-processes.ts";
import { down, type PolledChecker, up } from "./checker.ts";
import { commandChecker, diskChecker } from "./command-checkers.ts";
import { httpChecker } from "./http-checker.ts";
import { startPolledWatch } from "./polled-watch.ts";

const COMMON = {
  ident: "x",
  when: "both",
  action: "restart",
  intervalMs: 1,
  timeoutMs: 30_000,
  failures: 1,
} as const;

const http = (url: string, options: Partial<HttpCheck>): PolledChecker =>
  httpChecker({
    ...COMMON,
    kind: "http",
    url,
    status: null,
    contains: null,
    verify: true,
    ...options,
  });

async function resultOf(checker: PolledChecker) {
  const { status, detail } = await checker.check(new AbortController().signal);
  return `${status}: ${detail}`;
}

const respond: RequestListener = ({ url = "" }, response) => {
  if (url === "/stall") response.write("...");
  else response.writeHead(Number(url.slice(1))).end("ready");
};

test.each<[string, Partial<HttpCheck>, string]>([
  ["http /200", { contains: "ready" }, "up: HTTP 200"],
  ["http /302", {}, "up: HTTP 302"],
  ["http /503", {}, "down: HTTP 503"],
  ["http /401", { status: 401 }, "up"],
  ["http /200", { contains: "ok" }, 'down: HTTP 200, but the body lacks "ok"'],
  ["http /stall", { contains: "ok", timeoutMs: 200 }, "down: timed out"],
  ["https /200", {}, "down: .*self-signed"],
  ["https /200", { verify: false }, "up"],
])("the HTTP checker for %s with %j reports %s", async (target, options, expected) => {
  const [scheme, path] = target.split(" ");
  const request = "req -x509 -newkey ed25519 -nodes -subj /CN=test -keyout -".split(" ");
  const pem = execFileSync("openssl", request, { stdio: "pipe" });
  const server =
    scheme === "http"
      ? createServer(respond)
      : createSecureServer({ key: pem, cert: pem }, respond);
  onTestFinished(() => void server.close());
  const url = `${scheme}://127.0.0.1:${await listenOnLoopback(server)}${path}`;
  expect(await resultOf(http(url, options))).toMatch(new RegExp(`^${expected}`));
});

test.each([
  ["printenv", "A", 30_000, /^up: b$/],
  ["ls", "/absent", 30_000, /^down: exited 2: .*absent/],
  ["absent", "", 30_000, /^down: .*ENOENT/],
  ["sleep", "600", 50, /^down: timed out/],
])("the command checker reports the result of %s %s", async (exec, arg, timeoutMs, expected) => {
  const check = { ...COMMON, kind: "command", exec, arg, timeoutMs } as const;
  expect(await resultOf(commandChecker(check, { cwd: "/usr/bin", env: { A: "b" } }))).toMatch(
    expected,
  );
});

test.each([
  [import.meta.dirname, 0, /^up: \d+% of space/],
  [import.meta.dirname, 100, /^down: .*minimum 100%/],
  ["/absent", 1, /^down: .*absent/],
])(
  "the disk checker reports on %s with a minimum of %i percent free",
  async (path, minFreePercent, expected) => {
    expect(await resultOf(diskChecker({ ...COMMON, kind: "disk", path, minFreePercent }))).toMatch(
      expected,
    );
  },
);

test("a checker reports down only after enough consecutive failures", async () => {
  const results = [down("1"), down("2"), up("3"), down("4"), down("5"), down("6")];
  const checker = { intervalMs: 1, failures: 3, check: async () => results.shift() ?? up("end") };
  const reported: string[] = [];
  onTestFinished(startPolledWatch("x", checker, 0, (_, { detail }) => reported.push(detail)).stop);
  await vi.waitUntil(() => reported.includes("end"), 30_000);
  expect(reported.slice(0, 3)).toEqual(["3", "6", "end"]);
});

test("a failed application's recovery is detected before the next interval", async () => {
  const results = [down("1"), up("2")];
  const check = async () => {
    await delay(5);
    return results.shift() ?? up("end");
  };
  const reported: string[] = [];
  const checker = { intervalMs: 3_600_000, check };
  onTestFinished(startPolledWatch("x", checker, 1, (_, { detail }) => reported.push(detail)).stop);
  await vi.waitFor(() => expect(reported).toEqual(["1", "2"]), 10_000);
});

test("a timed-out server is reported as busy once its late response arrives", async () => {
  const server = createServer();
  onTestFinished(() => void server.close().closeAllConnections());
  const url = `http://127.0.0.1:${await listenOnLoopback(server)}/`;
  const checker = http(url, { timeoutMs: 100 });
  const first = once(server, "request");
  expect([await resultOf(checker), await resultOf(checker)]).toEqual(
    Array(2).fill("down: timed out"),
  );
  (await first)[1].end();
  await expect
    .poll(() => checker.check(new AbortController().signal), { timeout: 10_000 })
    .toMatchObject({ status: "down", isBusy: true });
});

test("onProcessExit calls back when the process exits, and not before", async () => {
  const child = spawn("cat");
  const onExit = vi.fn();
  onTestFinished(onProcessExit(child.pid ?? 0, onExit));
  child.stdin.write("alive");
  await once(child.stdout, "data");
  expect(onExit).not.toHaveBeenCalled();
  child.kill();
  await vi.waitFor(() => expect(onExit).toHaveBeenCalledOnce(), 30_000);
});

test("a command checker reports unknown if the agent is out of file descriptors", () => {
  const program = `
    const { commandChecker } = await import("./command-checkers.ts");
    const { openSync } = await import("node:fs");
    const { stdout } = process;
    try { for (;;) openSync("/dev/null"); } catch {}
    const checker = commandChecker({ exec: "/bin/true", timeoutMs: 30000 });
    stdout.write((await checker.check(new AbortController().signal)).status);`;
  const args = ["--nofile=128", process.execPath, "--input-type=module", "-e", program];
  expect(String(execFileSync("prlimit", args, { cwd: import.meta.dirname }))).toBe("unknown");
});

test("withoutChildren omits a process whose parent is in the list", () => {
  expect(withoutChildren([process.pid, process.ppid])).toEqual([process.ppid]);
});

test.each([
  ["that holds its clients' connections is busy", "", true],
  ["that leaves its clients' requests unread is down", "GET", undefined],
])("an unresponsive server %s", async (_, request, isBusy) => {
  const workers = 5;
  const program = `let count = 0;
    const server = net.createServer(() => {
      if (++count < ${workers}) return;
      fs.writeSync(1, "full");
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60_000);
      process.exit();
    }).listen(0, "127.0.0.1", () => fs.writeSync(1, String(server.address().port)))`;
  const server = spawn(process.execPath, ["--eval", program]);
  const port = Number(await once(server.stdout, "data"));
  const clients = Array.from({ length: workers + 1 }, () => connect(port, "127.0.0.1"));
  onTestFinished(() => {
    for (const client of clients) client.destroy();
    server.kill();
  });
  await once(server.stdout, "data");
  for (const client of clients) await new Promise((done) => client.write(request, done));
  const checker = http(`http://127.0.0.1:${port}/`, { timeoutMs: 100 });
  const result = await checker.check(new AbortController().signal);
  expect([result.status, result.isBusy]).toEqual(["down", isBusy]);
});
