import { createServer } from "node:net";
import { afterEach, beforeEach, expect, test } from "vitest";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { moduleConfig, procConfig } from "../lifecycle/testing/test-config.ts";
import { TestModule, until } from "../lifecycle/testing/test-module.ts";
import type { CheckResult } from "./checker.ts";
import { CheckerSet } from "./checker-set.ts";

let module: TestModule;
let set: CheckerSet | null;
let results: Map<string, CheckResult | null>;
beforeEach(() => {
  module = new TestModule();
  results = new Map();
  set = null;
});
afterEach(async () => {
  set?.stop();
  await module.close();
});

function open(parts: Parameters<typeof moduleConfig>[0]): CheckerSet {
  set = new CheckerSet({
    config: moduleConfig(parts),
    moduleId: "shop",
    scripts: module.scripts(),
    systemd: null,
    processes: () => [],
    onResult: (resource, result) => results.set(resource, result),
  });
  return set;
}

const proc = procConfig("app");

test("a checker runs only in its role, and its resource is cleared when the role ends", async () => {
  const server = createServer((socket) => socket.destroy());
  const port = await listenOnLoopback(server);
  const common = { ident: "web", when: "prim", action: "restart", intervalMs: 5 } as const;
  const checks = [{ ...common, kind: "tcp", addr: "127.0.0.1", port, timeoutMs: 1_000 }] as const;
  const checkers = open({ checks });
  checkers.settledIn("SECOND");
  expect(results.size).toBe(0);
  checkers.settledIn("PRIM");
  await until(() => results.get("tcp.web")?.status === "up");
  results.clear();
  checkers.moving("PRIM", "ALONE");
  expect(results.get("tcp.web")).not.toBe(null);
  checkers.moving("PRIM", "WAIT");
  expect(results.get("tcp.web")).toBe(null);
  server.close();
});

test("a process is first checked one poll interval after the start", async () => {
  const checkers = open({ errd: { pollMs: 20, procs: [proc] } });
  checkers.settledIn("PRIM");
  expect(results.size).toBe(0);
  await until(() => results.get("proc.app")?.status === "down");
});

test("a checker of a custom class runs only while that class is enabled", async () => {
  const checkers = open({ errd: { pollMs: 5, procs: [{ ...proc, class: "batch" }] } });
  checkers.settledIn("PRIM");
  checkers.setClass("batch", true);
  await until(() => results.get("proc.app")?.status === "down");
  checkers.setClass("batch", false);
  expect(results.get("proc.app")).toBe(null);
});

test("a custom checker gets the module, resource and arguments, and restarts when it exits", async () => {
  module.script("check", 'record "$@"; exit 1');
  const checks = [
    { kind: "custom", ident: "db", when: "pre", action: "wait", exec: "check", arg: "a b" },
  ] as const;
  open({ checks }).settledIn("WAIT");
  await until(() => module.recorded().length >= 2);
  expect(module.recorded()[0]).toBe("shop custom.db a b");
  expect(results.get("custom.db")?.status).toBe("unknown");
});

test("a running custom checker is killed when the module stops", async () => {
  module.script("check", "record began; sleep 60");
  const checks = [
    { kind: "custom", ident: "db", when: "pre", action: "wait", exec: "check", arg: null },
  ] as const;
  const checkers = open({ checks });
  checkers.settledIn("WAIT");
  await until(() => module.recorded().length === 1);
  checkers.settledIn("STOP");
  await until(() => module.containment.isEmpty());
});
