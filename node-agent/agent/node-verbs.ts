/** The `safekit` verbs that need the agent. A module answers the others (modules/lifecycle/run-verb.ts). */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import { isRunning, isServing } from "#model/states/lifecycle.ts";
import type { HostedModule } from "../modules/lifecycle/hosted-module.ts";
import {
  answer,
  failure,
  logEvent,
  type VerbRequest,
  type VerbResult,
} from "../modules/lifecycle/safekit-verbs.ts";
import { HostedMirror } from "../modules/mirror/hosted-mirror.ts";
import { runProgram } from "../platform/exec-file.ts";
import { host } from "../platform/host.ts";
import type { Agent } from "./agent.ts";
import { doubtRefusal, stopRefusal } from "./local-command.ts";

/** SafeKit's control verbs are asynchronous: they wait only long enough to report a refusal. */
const REFUSAL_MS_MAX = 1_000;
const OUTPUT_SCRIPT_MS_MAX = 10_000;
const COMMANDS = { start: "start", stop: "stop", restart: "restart", swap: "switchover" } as const;

export async function runNodeVerb(agent: Agent, request: VerbRequest): Promise<VerbResult> {
  const { verb, moduleId, words } = request;
  const module = agent.modules.get(moduleId);
  if (module === undefined) return whileNotOpen(agent, request);
  if (agent.isStopping && /^(stop|stopstart|restart|wait|swap|second)$/.test(verb)) {
    return failure("the agent is stopping");
  }
  if (isChange(request)) {
    const text = `safekit ${[verb, ...words].join(" ")} called by ${request.identity ?? request.script ?? "an operator"}`;
    agent.log(moduleId, { kind: "scriptSaid", severity: "U", text });
  }
  const doubt = verb === "swap" ? doubtRefusal(module) : null;
  if (doubt !== null) return failure(doubt);
  const isByOperator = (request.identity ?? request.script) === undefined;
  switch (verb) {
    case "stopstart":
    case "wait": {
      const refusal = isByOperator ? stopRefusal(module) : null;
      return refusal === null ? module.verb(request) : failure(refusal);
    }
    case "start":
    case "stop":
    case "restart":
    case "swap":
      if (!isByOperator && verb !== "start") return module.verb(request);
      return await begin(agent, moduleId, { kind: COMMANDS[verb] });
    case "prim":
    case "second":
      if (!(module instanceof HostedMirror)) return failure(`${verb} needs a mirror: use start`);
      return await startAs(agent, module, request);
    case "config":
    case "deconfig":
    case "confcheck":
    case "update": {
      const error = await runScript(agent, module, verb);
      return error === null ? answer(0) : failure(error);
    }
    case "output":
      return await scriptOutput(agent, module, words[0] === "level" ? "level" : "state");
    default:
      return module.verb(request);
  }
}

const isChange = ({ verb, words: [word] }: VerbRequest): boolean =>
  !/^(print.|get|set|state|output|checkloop)$/.test(verb) && word !== "list" && word !== "status";

/** Configuration scripts run before their module is open. */
function whileNotOpen(agent: Agent, request: VerbRequest): VerbResult {
  const { verb, moduleId } = request;
  if (!agent.configuredModules.includes(moduleId)) {
    const known = agent.configuredModules.join(", ") || "none";
    return failure(`unknown module "${moduleId}"; modules on this node: ${known}`);
  }
  if (verb === "state") return answer(0, "STOP NotReady\n");
  if (!verb.startsWith("print")) {
    const cause = agent.problems.all.find((problem) => problem.moduleId === moduleId)?.text;
    return failure(`${moduleId} is not configured: ${cause ?? "its installation is in progress"}`);
  }
  agent.log(moduleId, logEvent(request.words.join(" "), verb !== "printi"));
  return answer(0);
}

async function begin(agent: Agent, moduleId: string, command: CommandRequest): Promise<VerbResult> {
  const result = await Promise.race([
    agent.command(moduleId, command, "local"),
    sleep(REFUSAL_MS_MAX),
  ]);
  const hasFailed = result?.outcome === "failed" || result?.outcome === "refused";
  return hasFailed ? failure(result.text) : answer(0);
}

async function startAs(
  agent: Agent,
  mirror: HostedMirror,
  { verb, moduleId, words }: VerbRequest,
): Promise<VerbResult> {
  const { durable, service } = mirror.module;
  const { state } = service.view;
  if (verb === "prim") {
    if (state === "SECOND") return failure(`${durable.primary} is primary: run swap there`);
    if (durable.outdated && durable.epoch > 0) {
      return failure(
        "this node's data is not up to date: use start, or primforce to accept losing writes",
      );
    }
    return await begin(agent, moduleId, { kind: "start", dataFrom: durable.nodeId });
  }
  if (isServing(state)) return failure("this node is primary: use swap");
  if (words[0] === "fullsync") {
    if (state === "SECOND") return await begin(agent, moduleId, { kind: "full-resync" });
    mirror.requireFullResync();
  }
  return await begin(agent, moduleId, { kind: "start" });
}

async function runScript(
  { scripts }: Agent,
  module: HostedModule,
  script: string,
): Promise<string | null> {
  const { installed } = module;
  if (script === "update") {
    const { state } = await module.report();
    if (!isRunning(state)) return `update needs a running module: the state is ${state}`;
    return await scripts.run(installed, script, [state, state]);
  }
  if (script !== "confcheck" && !module.isFullyStopped)
    return `${script} needs a stopped module: run stop first`;
  return await (script === "config"
    ? scripts.reconfigure(installed)
    : scripts.run(installed, script));
}

/** Monitoring may poll these scripts, so their output goes to the caller instead of a log. */
async function scriptOutput(
  agent: Agent,
  { installed }: HostedModule,
  script: string,
): Promise<VerbResult> {
  const cwd = join(installed.folder, "bin");
  const path = join(cwd, script);
  if (installed.config.user === null || host.findScript(path).kind === "absent") return answer(0);
  const env = agent.scripts.environment(installed);
  const options = { cwd, env, timeout: OUTPUT_SCRIPT_MS_MAX, killSignal: "SIGKILL" } as const;
  const { error, stdout, stderr } = await runProgram(...host.invocation([path], options));
  return { exitCode: 0, output: stdout, error: error?.message ?? stderr };
}
