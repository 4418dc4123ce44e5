/** Failing starts and stops of a light module, with real scripts and processes. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import type { NodeCommand } from "#model/contract/agent/commands.ts";
import { parseUserConfig } from "#model/module/parse-user-config.ts";
import type { NodeTimers } from "../../platform/clock.ts";
import { commandLineOf } from "../../platform/proc/process-table.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import { systemTimers } from "../../platform/timers.ts";
import { HostedFarm } from "../farm/hosted-farm.ts";
import { IsolatedNode } from "../mirror/testing/isolated-node.ts";
import { hostParts } from "./service-parts.ts";
import { TestModule, until } from "./testing/test-module.ts";

const DAEMON = 'setsid sleep 4242 & until [ "$(cat /proc/$!/comm)" = sleep ]; do :; done';
const withProcChecker = (poll: string) =>
  `<user/><errd polltimer="${poll}"><proc name="sleep" class="both" action="restart"/></errd>`;

let node: IsolatedNode;
let files: TestModule;
let events: ModuleEvent[];
let light: HostedFarm;
const opened: HostedFarm[] = [];

beforeEach(() => {
  node = new IsolatedNode();
  files = new TestModule();
  events = [];
});
afterEach(async () => {
  for (const module of opened.splice(0)) await module.close();
  await files.close();
  node.remove();
});

/** Opens the module as a new agent would. Grace periods and alarms run `speed` times as fast. */
async function open(elements = "<user/>", speed = 1): Promise<void> {
  const xml = `<safe><service mode="light" maxloop="1">${elements}</service></safe>`;
  const parsed = parseUserConfig(xml);
  if (!parsed.ok || parsed.value.config.mode !== "light") throw new Error(JSON.stringify(parsed));
  const { config } = parsed.value;
  const timers: NodeTimers = { after: (ms, fire) => systemTimers.after(ms / speed, fire) };
  light = new HostedFarm({
    ports: {
      ...node.ports,
      machine: {
        ...node.ports.machine,
        openContainment: () => files.containment,
        serviceParts: (options) => ({ ...hostParts(options), timers }),
      },
    },
    config,
    folder: files.directory,
    share: null,
    isRevoked: () => false,
    installed: {
      moduleId: "shop",
      version: 1,
      sha256: "0",
      config,
      warnings: [],
      folder: files.directory,
    },
    emit: (event) => events.push(event),
    onChanged: () => undefined,
  });
  opened.push(light);
  await light.start();
}

const run = (kind: NodeCommand["kind"]) =>
  light.command({
    id: "1",
    operationId: "1",
    moduleId: "shop",
    kind,
    actor: "local",
    remainingMs: 25_000,
  });
const problems = async () => (await light.report()).problems;
const hasProblem = (code: string) => () =>
  light.application.problems({ moduleId: "app", nodeId: "node1" })[0]?.code === code;
const daemons = (seconds = 4242) =>
  files.containment.processIds().filter((id) => commandLineOf(id) === `sleep ${seconds}`);

describe("start", () => {
  test.each([
    ["start_both", "#!/bin/sh\nseq 9; exit 3", 0o755, "start_both exited 3: 7 | 8 | 9"],
    ["start_both", "#!/bin/sh\nprintf '\\033[31mred\\r\\n'; exit 1", 0o755, "exited 1: red"],
    ["start_both", "#!/bin/sh\nkill -KILL $$", 0o755, "start_both was killed by SIGKILL"],
    ["start_both", "#!/bin/sh\n", 0o644, "start_both is not an executable file"],
    ["start_both", "#!/no/shell\n", 0o755, "interpreter /no/shell not found"],
    ["start_both", "#!/bin/sh\r\ntrue\r\n", 0o755, "CRLF line endings"],
    ["prestart", "#!/bin/sh\necho busy; exit 2", 0o755, "prestart exited 2: busy"],
  ])("fails for %s %j, keeps the role, and a restart recovers", async (name, body, mode, cause) => {
    writeFileSync(join(files.bin, name), body, { mode });
    await open();
    const text = expect.stringContaining(cause);
    expect(await run("start")).toEqual({ outcome: "failed", text });
    await until(() => light.phase === "up");
    expect(await problems()).toMatchObject([{ code: "startFailed", impact: "service", text }]);
    rmSync(join(files.bin, name));
    files.script(name, "");
    expect(await run("restart")).toMatchObject({ outcome: "done" });
    expect((await problems())?.filter(({ impact }) => impact !== "none")).toEqual([]);
  });

  test("a failure survives an agent reload", async () => {
    files.script("start_both", "record started; exit 3");
    await open();
    await run("start");
    await until(() => light.phase === "up");
    await open();
    expect(await problems()).toMatchObject([{ impact: "service", text: "start_both exited 3" }]);
    expect(files.recorded()).toEqual(["started"]);
  });

  test("a failed start script is only a warning if a checker passes", async () => {
    files.script("start_both", `${DAEMON}; exit 1`);
    await open(withProcChecker("1h"));
    expect(await run("start")).toMatchObject({ outcome: "failed" });
    await until(hasProblem("lastStartFailed"));
    expect(await problems()).toMatchObject([{ impact: "none" }]);
  });

  test("completes after the first check, which runs without waiting for the poll timer", async () => {
    files.script("start_both", DAEMON);
    await open(withProcChecker("1h"));
    const started = run("start");
    await light.until(() => light.phase === "up", 10_000);
    expect(await problems()).toMatchObject([{ text: "waiting for checker proc.sleep" }]);
    expect(await started).toMatchObject({ outcome: "done" });
    expect(await problems()).toEqual([]);
  });

  test("fails if the application dies after exit 0, and reports why even after a reload", async () => {
    files.script("start_both", "echo port in use &");
    await open(withProcChecker("1s"));
    const text = expect.stringMatching(/proc.sleep is down.*port in use/);
    expect(await run("start")).toEqual({ outcome: "failed", text });
    await until(() => light.isFullyStopped);
    await open(withProcChecker("1s"));
    expect(await problems()).toMatchObject([{ code: "stoppedByFailure", text }]);
    files.script("start_both", DAEMON);
    expect(await run("start")).toMatchObject({ outcome: "done" });
    expect(await problems()).toEqual([]);
  });

  test("raises one alarm after 300 s, and a stop ends the hung script", async () => {
    files.script("start_both", "echo recovering; record began; sleep 4242");
    await open('<user nicestoptimeout="1s"/>', 500);
    const started = run("start");
    await until(() => hasProblem("startSlow")() && files.recorded().length > 0);
    const text = expect.stringMatching(/300 s: start_both is still running.*recovering/);
    expect(await problems()).toMatchObject([{ impact: "service", text }]);
    expect(await run("stop")).toMatchObject({ outcome: "done" });
    expect(await started).toMatchObject({ outcome: "failed" });
    expect(events.filter(({ severity }) => severity === "C")).toHaveLength(1);
    expect([daemons(), await problems()]).toEqual([[], []]);
  }, 40_000);

  test.each([
    ['starttimeout="1s"', "start_both", "sleep 4242", "timed out after 1 s: start_both"],
    ['starttimeout="1s"', "prestart", "sleep 4242", "timed out after 1 s: prestart"],
    ['startfailure="stop"', "start_both", "exit 4", "start_both exited 4"],
  ])("with %s, a broken %s ends in a stop", async (attribute, name, body, cause) => {
    files.script(name, body);
    await open(`<user ${attribute}/>`);
    const text = expect.stringContaining(cause);
    expect(await run("start")).toEqual({ outcome: "failed", text });
    await until(() => light.isFullyStopped);
    expect(await problems()).toMatchObject([{ code: "stoppedByFailure", text }]);
  });
});

describe("with starttimeout", () => {
  const user = '<user starttimeout="10m" startfailure="stopstart"/>';
  const ready =
    '<check><command ident="ready" when="both" exec="ready" interval="1s" failures="1"/></check>';
  const actions = () => events.filter(({ kind }) => kind === "actionTaken");
  const setCheckerExitCode = (code: number): void =>
    writeFileSync(join(files.bin, `exit${code}`), "");
  beforeEach(() => {
    files.script("start_both", "");
    files.script(
      "ready",
      'record check; echo loading; for code in 2 75 0; do [ -e "exit$code" ] && exit $code; done; exit 1',
    );
  });

  test("a start waits for a late process, also across an agent reload, and is not ready", async () => {
    files.script(
      "start_both",
      `(until [ -e "exit0" ]; do timeout 0.1 tail -f /dev/null; done; exec sleep 4242) &`,
    );
    const elements = withProcChecker("1s").replace("<user/>", user) + ready;
    await open(elements);
    const started = run("start");
    await until(() => files.recorded().length >= 3);
    expect(light.application.progress).toContain("command.ready (exited 1: loading)");
    await open(elements);
    await until(() => light.application.progress.includes("proc.sleep ("));
    expect([actions(), light.probe()]).toEqual([[], "notReady"]);
    setCheckerExitCode(0);
    expect(await started).toMatchObject({ outcome: "done" });
    await until(() => light.probe() === "ready");
  }, 30_000);

  test("a busy application is reported and left running, and a dead one is restarted", async () => {
    setCheckerExitCode(0);
    await open(user + ready);
    await run("start");
    setCheckerExitCode(75);
    await until(hasProblem("applicationDown"));
    expect(light.application.error).toContain("exited 75: loading");
    expect(actions()).toEqual([]);
    setCheckerExitCode(2);
    await until(() => actions().length > 0);
  }, 30_000);
});

describe.each([
  ["exits 0", "exit 0"],
  ["fails", "exit 3"],
  ["hangs", '[ "$1" = force ] || sleep 60'],
  ["is missing", null],
])("a stop script that %s", (_, body) => {
  test("leaves no application after a restart or a stop, and spares prestart's daemon", async () => {
    files.script("prestart", DAEMON.replace("4242", "4343"));
    files.script("start_both", DAEMON);
    if (body !== null) files.script("stop_both", body);
    await open('<user nicestoptimeout="1s"/>', 100);
    await run("start");
    const [first] = daemons();
    expect(await run("restart")).toMatchObject({ outcome: "done" });
    expect(daemons()).toHaveLength(1);
    expect(daemons()).not.toContain(first);
    expect(daemons(4343)).toHaveLength(1);
    expect(await run("stop")).toMatchObject({ outcome: "done" });
    expect(daemons()).toEqual([]);
  });
});

test("an application that exits soon after its stop script is not killed", async () => {
  const wait = 'until [ -e "$SAFEUSERVAR/stop" ]; do sleep 0.05; done';
  files.script("start_both", `(${wait}; sleep 0.3; record exited) &`);
  files.script("stop_both", 'record "$1"; touch "$SAFEUSERVAR/stop"');
  await open();
  await run("start");
  await light.leave("uninstalled");
  expect(files.recorded()).toEqual(["UP", "exited", "force"]);
});

describe("an application that handles SIGTERM", () => {
  /** Handles SIGTERM by running `shutdown`. It blocks on a FIFO, so it has no child process. */
  async function startApplication(
    shutdown: string,
    stopTimeout: string,
    speed = 100,
  ): Promise<number> {
    const wait = "mkfifo idle; record $$; while :; do read -r _ <> idle; done";
    files.script("app", `trap '${shutdown}' TERM; ${wait}`);
    files.script("start_both", "./app &");
    await open(`<user nicestoptimeout="${stopTimeout}"/>`, speed);
    await run("start");
    await until(() => files.recorded().length > 0);
    return Number(files.recorded()[0]);
  }

  test.each([
    ["has 12 s to exit without a stop script", "sleep 2", 1],
    [
      "has longer while it flushes",
      "for n in $(seq 40); do printf %8192s >>pages; sleep 0.1; done",
      4,
    ],
  ])("%s", async (_, shutdown, speed) => {
    await startApplication(`${shutdown} && record saved; exit`, "1h", speed);
    expect(await run("stop")).toMatchObject({ outcome: "done" });
    expect(files.recorded()).toContain("saved");
  });

  test("is killed before the stop timeout if it does no I/O", async () => {
    const id = await startApplication("record ignored", "24h", 10);
    expect(await run("stop")).toMatchObject({ outcome: "done" });
    expect([files.recorded().slice(1), commandLineOf(id)]).toEqual([["ignored"], ""]);
  });

  test("is killed at once if it is suspended", async () => {
    const id = await startApplication(":", "1h");
    process.kill(id, "SIGSTOP");
    expect(await run("stop")).toMatchObject({ outcome: "done" });
    expect(commandLineOf(id)).toBe("");
  });
});
