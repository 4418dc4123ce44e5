import { spawn } from "node:child_process";
import { createServer as createHttpServer } from "node:http";
import { createServer, type Server } from "node:net";
import { afterEach, describe, expect, test } from "vitest";
import { readProcess } from "../../platform/proc/process-table.ts";
import { procConfig } from "../lifecycle/testing/test-config.ts";
import { until } from "../lifecycle/testing/test-module.ts";
import { intfChecker, ipChecker, moduleChecker, pingChecker } from "./address-checkers.ts";
import type { CheckResult, PolledChecker } from "./checker.ts";
import { startPolledWatch } from "./polled-watch.ts";
import {
  checkCount,
  checkProcesses,
  posixRegex,
  processMatcher,
  snapshotProcesses,
} from "./process-watch.ts";
import { tcpChecker } from "./tcp-checker.ts";

let cleanUps: (() => void)[] = [];
afterEach(() => {
  for (const cleanUp of cleanUps) cleanUp();
  cleanUps = [];
});

async function listen(server: Server, port = 0): Promise<number> {
  await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
  cleanUps.push(() => server.close());
  const address = server.address();
  return typeof address === "object" && address !== null ? address.port : 0;
}

const runCheck = (checker: PolledChecker): Promise<CheckResult> =>
  checker.check(new AbortController().signal);
const tcp = (port: number, timeoutMs = 1_000): PolledChecker =>
  tcpChecker({ addr: "127.0.0.1", port, intervalMs: 20, timeoutMs });

describe("tcp", () => {
  test("is up while the port accepts connections, and down otherwise", async () => {
    const server = createServer((socket) => socket.destroy());
    const port = await listen(server);
    expect(await runCheck(tcp(port))).toEqual({ status: "up", detail: "connected" });
    await new Promise((resolve) => server.close(resolve));
    expect(await runCheck(tcp(port))).toEqual({ status: "down", detail: "ECONNREFUSED" });
  });

  test("retries a refused connection once before it reports down", async () => {
    const server = createServer((socket) => socket.destroy());
    const port = await listen(server);
    await new Promise((resolve) => server.close(resolve));
    const checker = tcpChecker({ addr: "127.0.0.1", port, intervalMs: 1_000, timeoutMs: 1_000 });
    const pending = runCheck(checker);
    await listen(server, port);
    expect((await pending).status).toBe("up");
  });

  test("is unknown if the check is cancelled", async () => {
    const aborted = AbortSignal.abort();
    expect((await tcp(9).check(aborted)).status).toBe("unknown");
  });
});

describe("addresses", () => {
  test("ip is up only for an address of this machine", async () => {
    expect((await runCheck(ipChecker({ addr: "127.0.0.1", intervalMs: 1 }))).status).toBe("up");
    expect((await runCheck(ipChecker({ addr: "192.0.2.7", intervalMs: 1 }))).status).toBe("down");
  });

  test("intf is up only while an interface in the subnet is up", async () => {
    const eth0 = [{ address: "10.1.0.3", netmask: "255.255.0.0", mac: "02:00:00:00:00:01" }];
    const check = { localAddr: "10.1.9.9" };
    expect((await runCheck(intfChecker(check, () => ({ eth0 })))).detail).toBe("eth0");
    expect((await runCheck(intfChecker(check, () => ({})))).status).toBe("down");
  });

  test("ping of the loopback address is not down", async () => {
    const ping = (addr: string) => pingChecker({ addr, intervalMs: 1, timeoutMs: 1_000 });
    expect(["up", "unknown"]).toContain((await runCheck(ping("127.0.0.1"))).status);
  });

  test("module is up only while the other module's endpoint returns 200", async () => {
    let status = 200;
    const server = createHttpServer((request, response) => {
      response.statusCode = request.url === "/var/modules/db/ready.txt" ? status : 400;
      response.end();
    });
    const port = await listen(server);
    const check = { name: "db", addr: "127.0.0.1", port, intervalMs: 1, timeoutMs: 1_000 };
    expect((await runCheck(moduleChecker(check))).status).toBe("up");
    status = 404;
    expect((await runCheck(moduleChecker(check))).status).toBe("down");
    expect((await runCheck(moduleChecker({ ...check, port: 1 }))).status).toBe("down");
  });
});

describe("a polled watch", () => {
  const scriptedChecker = (results: readonly CheckResult["status"][]): PolledChecker => {
    let count = 0;
    return {
      intervalMs: 1,
      check: async () => {
        const status = results[Math.min(count, results.length - 1)] ?? "unknown";
        count += 1;
        return { status, detail: String(count) };
      },
    };
  };

  function watch(checker: PolledChecker, graceMs: number) {
    const reported: CheckResult[] = [];
    const running = startPolledWatch("tcp.web", checker, graceMs, (_, one) => reported.push(one));
    cleanUps.push(() => running.stop());
    return { reported, running };
  }

  test("reports no failure in the grace period before the first success", async () => {
    const { reported } = watch(scriptedChecker(["down", "down", "up", "down"]), 60_000);
    await until(() => reported.length >= 2);
    expect(reported.slice(0, 2).map(({ status }) => status)).toEqual(["up", "down"]);
  });

  test("reports a failure once the grace period is over", async () => {
    const { reported } = watch(scriptedChecker(["down"]), 30);
    await until(() => reported.length > 0);
    expect(reported[0]?.status).toBe("down");
  });

  test("reports unknown if the check throws", async () => {
    const { reported } = watch({ intervalMs: 1, check: () => Promise.reject(new Error("bug")) }, 0);
    await until(() => reported.length > 0);
    expect(reported[0]?.status).toBe("unknown");
  });

  test("reports nothing after it is stopped", async () => {
    const slow = Promise.withResolvers<CheckResult>();
    const { reported, running } = watch({ intervalMs: 1, check: () => slow.promise }, 0);
    running.stop();
    slow.resolve({ status: "down", detail: "late" });
    await Promise.resolve();
    await Promise.resolve();
    expect(reported).toEqual([]);
  });
});

describe("processes", () => {
  const proc = procConfig("sleep");

  test("are counted by name and arguments until they exit", async () => {
    const seconds = `8${process.pid}`;
    const child = spawn("sleep", [seconds]);
    cleanUps.push(() => child.kill("SIGKILL"));
    await until(() => readProcess(child.pid ?? 0)?.command === "sleep");
    const config = { ...proc, argRegex: `^sleep[[:space:]]+${seconds}$` };
    const check = async () => await checkProcesses([config], () => snapshotProcesses(null), null);
    // execve(2) sets a process's name before its arguments.
    await expect
      .poll(check, { timeout: 10_000 })
      .toEqual([["proc.sleep", { status: "up", detail: "1 running" }]]);
    const ended = new Promise((resolve) => child.once("exit", resolve));
    child.kill("SIGKILL");
    await ended;
    expect((await check())[0]?.[1]).toEqual({ status: "down", detail: "0 running, minimum 1" });
  });

  test("a long name matches the 15 characters that the kernel keeps", () => {
    const matches = processMatcher({ ...proc, name: "a-very-long-command-name" });
    expect(matches({ command: "a-very-long-com", commandLine: "" })).toBe(true);
    expect(matches({ command: "a-very-long", commandLine: "" })).toBe(false);
  });

  test("nameRegex overrides the name", () => {
    const matches = processMatcher({ ...proc, nameRegex: "^postg" });
    expect(matches({ command: "postgres", commandLine: "" })).toBe(true);
    expect(matches({ command: "sleep", commandLine: "" })).toBe(false);
  });

  test("POSIX bracket classes work, and an invalid pattern matches nothing", () => {
    expect(posixRegex("^[[:alpha:]_]+[[:digit:]]$").test("abc_1")).toBe(true);
    expect(posixRegex("(").test("(")).toBe(false);
  });

  test.each([
    [{ atLeast: 2, atMost: -1 }, 1, "down"],
    [{ atLeast: 2, atMost: -1 }, 2, "up"],
    [{ atLeast: -1, atMost: 0 }, 1, "down"],
    [{ atLeast: -1, atMost: 0 }, 0, "up"],
    [{ atLeast: 1, atMost: 2 }, 3, "down"],
  ])("with the limits %o and %i processes, the checker is %s", (bounds, running, status) => {
    expect(checkCount({ name: "x", ...bounds }, running).status).toBe(status);
  });

  test("a service is unknown without systemd", async () => {
    const service = { ...proc, isService: true };
    expect((await checkProcesses([service], () => [], null))[0]?.[1].status).toBe("unknown");
  });
});
