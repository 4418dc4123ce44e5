import { setTimeout as sleep } from "node:timers/promises";
import type { ModuleReport } from "#model/contract/agent/report.ts";
import { hasCode } from "#model/problems/problem.ts";
import { isRunning } from "#model/states/lifecycle.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { type Invocation, usageError } from "./invocation.ts";
import type { Verb } from "./verb.ts";

const POLL_MS = 250;

const command = (call: Invocation, name: string, ...options: string[]): Promise<number> =>
  call.mirrorfarm("module", name, call.moduleId, ...options);

const startOn = (call: Invocation, host: string, ...options: string[]): Promise<number> =>
  command(call, "start", "--node", host, "--no-wait", ...options);

function confirmation({ options }: Invocation): string[] {
  const name = options.get("confirm");
  return name === undefined ? [] : ["--yes", "--confirm", name];
}

async function waitUntil(
  call: Invocation,
  read: () => Promise<readonly ModuleReport[]>,
  isReached: (report: ModuleReport) => boolean,
): Promise<number> {
  const seconds = call.options.get("timeout") ?? "600";
  if (!/^\d+$/.test(seconds))
    throw usageError(`invalid timeout "${seconds}": use a number of seconds`);
  const deadlineMs = performance.now() + Number(seconds) * 1_000;
  for (;;) {
    const pending = (await read()).find((report) => !isReached(report));
    if (pending === undefined) return EXIT.done;
    const { moduleId, state, why, problems } = pending;
    const failure = problems?.find(hasCode("stoppedByFailure"));
    if (state === "STOP" && failure)
      throw new CliError(EXIT.failed, `${moduleId} stopped: ${failure.text}`);
    if (performance.now() >= deadlineMs) {
      throw new CliError(
        EXIT.stillRunning,
        `${moduleId} is still ${state} after ${seconds} s: ${why}`,
      );
    }
    await sleep(POLL_MS);
  }
}

function waitVerb(
  name: string,
  isReached: (report: ModuleReport, call: Invocation) => boolean,
): Verb {
  const run = (call: Invocation): Promise<number> =>
    waitUntil(
      call,
      async () => [await call.report()],
      (report) => isReached(report, call),
    );
  return {
    name,
    usage: "[--timeout SECONDS]",
    options: ["timeout:"],
    differs: "exits 6 after the timeout, 600 s by default",
    run,
    remote: run,
  };
}

const isStopped = ({ state }: ModuleReport): boolean => state === "STOP";

const STOP: Verb = {
  name: "stop",
  run: (call) => call.send("stop"),
  remote: (call, host) => command(call, "stop", "--node", host),
  everywhere: (call) => command(call, "stop"),
};

export const CONTROL_VERBS: readonly Verb[] = [
  {
    name: "start",
    run: (call) => call.send("start"),
    remote: startOn,
    everywhere: (call) => command(call, "start", "--no-wait"),
  },
  {
    name: "prim",
    differs: "chooses the data at the first start only; afterwards the quorum chooses the primary",
    run: (call) => call.send("prim"),
    remote: (call, host) => startOn(call, host, "--data-from", host),
  },
  {
    name: "second",
    usage: "[fullsync]",
    words: /^(fullsync)?$/,
    differs: "does not fail without a primary: the node waits, or takes over if it is up to date",
    run: (call) => call.send("second"),
    remote: (call, host) =>
      call.words.length === 0
        ? startOn(call, host)
        : call.mirrorfarm("replication", "resync", call.moduleId, "--full", "--node", host),
  },
  {
    name: "primforce",
    usage: "[--confirm MODULE]",
    options: ["confirm:", "yes"],
    differs: "shows the possible loss and asks for confirmation; needs the witness",
    run: async (call) =>
      command(
        call,
        "force-primary",
        "--local",
        "--to",
        (await call.status()).nodeId,
        ...confirmation(call),
      ),
    remote: (call, host) => command(call, "force-primary", "--to", host, ...confirmation(call)),
  },
  STOP,
  { ...STOP, name: "forcestop", differs: "same as `stop`, which kills whatever the scripts leave" },
  {
    name: "restart",
    run: (call) => call.send("restart"),
    remote: (call, host) => command(call, "restart", "--node", host),
  },
  {
    name: "stopstart",
    run: (call) => call.send("stopstart"),
    remote: async (call, host) =>
      (await command(call, "stop", "--node", host)) || startOn(call, host),
  },
  { name: "wait", differs: "acts as `stopstart`", run: (call) => call.send("wait") },
  {
    name: "swap",
    usage: "[nosync]",
    words: /^(nosync)?$/,
    differs: "run it on the primary; `nosync` has no effect",
    run: (call) => call.send("swap"),
    remote: (call) => command(call, "switch"),
    everywhere: (call) => command(call, "switch"),
  },
  {
    name: "shutdown",
    async run(call) {
      const modules = await call.allReports();
      const codes = await Promise.all(
        modules.map(({ moduleId }) => call.send("stop", { moduleId })),
      );
      return codes.find(Boolean) ?? waitUntil(call, () => call.allReports(), isStopped);
    },
  },
  { name: "update", differs: "only runs the `update` script", run: (call) => call.send("update") },
  waitVerb("waitstart", ({ state, readiness }) => isRunning(state) && readiness === "Ready"),
  waitVerb("waitstop", isStopped),
  {
    ...waitVerb(
      "waitstate",
      ({ state, readiness }, { words }) =>
        state === words[0] && (readiness === "Ready" || !isRunning(state)),
    ),
    usage: "STOP|WAIT|ALONE|UP|PRIM|SECOND [--timeout SECONDS]",
    words: /^(STOP|WAIT|ALONE|UP|PRIM|SECOND)$/,
  },
];
