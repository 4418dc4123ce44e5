import { isIPv6 } from "node:net";
import { STATE_EXIT_CODES } from "#model/states/node-state.ts";
import { programOutput } from "../../node-agent/platform/exec-file.ts";
import { EXIT } from "../shared/exit.ts";
import type { Invocation } from "./invocation.ts";
import type { Verb } from "./verb.ts";

const SETTINGS = ["usersetting.boot", "usersetting.checker", "usersetting.errd"];

async function state(call: Invocation): Promise<number> {
  if (call.namedModule === undefined) {
    const modules = await call.allReports();
    return call.print(
      modules.map(({ moduleId, state, readiness }) => `${moduleId} ${state} ${readiness}`),
    );
  }
  const isQuiet = call.options.has("lq") || call.options.has("q");
  const { exitCode, output, error } = await (call.host === null
    ? call.requestVerb("state")
    : remoteState(call));
  call.ports.out(isQuiet ? output.replace(/ \w+/, "") : output);
  call.ports.err(error);
  if (error === "" && call.options.has("v")) await printResources(call);
  return exitCode;
}

async function remoteState(call: Invocation): ReturnType<Invocation["requestVerb"]> {
  const { state, readiness } = await call.report();
  return { exitCode: STATE_EXIT_CODES[state], output: `${state} ${readiness}\n`, error: "" };
}

async function printResources(call: Invocation): Promise<void> {
  const report = await call.report();
  call.print(
    report.resources.map(
      ({ name, value, sinceMs }) => `${name} ${value} ${new Date(sinceMs).toISOString()}`,
    ),
  );
  if (call.host !== null) return;
  const counters = report.vips.map(({ address }) => `connections.${address}`);
  for (const name of [...SETTINGS, ...counters]) {
    call.ports.out(`${name} `);
    await get(call, name);
  }
  await call.send("output", { words: ["state"] });
}

async function get(call: Invocation, resource = call.options.get("r") ?? null): Promise<number> {
  const address = /^connections\.([\w.:-]+)$/.exec(resource ?? "")?.[1];
  if (address === undefined) return await call.send("get", { resource });
  const filter = ["state", "established", "src", isIPv6(address) ? `[${address}]` : address];
  const sockets = await programOutput("ss", ["-Htn", ...filter], {
    timeout: 10_000,
    maxBuffer: 2 ** 28,
  });
  return call.print([String(sockets.split("\n").length - 1)]);
}

async function level(call: Invocation): Promise<number> {
  const { nodeId, report } = await call.status();
  call.print([`Mirrorfarm ${report.agentVersion} on ${nodeId}`]);
  for (const { moduleId, configurationVersion } of await call.reports()) {
    call.print([`${moduleId} version ${configurationVersion}`]);
    await call.send("output", { moduleId, words: ["level"] });
  }
  return EXIT.done;
}

export const STATE_VERBS: readonly Verb[] = [
  {
    name: "state",
    usage: "[-v|-lq]",
    options: ["v", "lq", "l", "q"],
    differs:
      "prints one line such as `PRIM Ready`, and exits with the state's code even without `-lq`",
    run: state,
    remote: state,
  },
  {
    name: "level",
    run: level,
    async remote(call, host) {
      const node = (await call.snapshot()).nodes.find(({ id }) => id === host);
      return call.print([`Mirrorfarm ${node?.agentVersion ?? "of unknown version"} on ${host}`]);
    },
  },
  {
    name: "get",
    usage: "-r RESOURCE",
    options: ["r:"],
    differs:
      "knows the checkers, `state.local`, `connections.ADDR` and `usersetting.boot|checker|errd`; others are `init`",
    run: get,
  },
  {
    name: "set",
    usage: "-r custom.NAME -v up|down",
    options: ["r:", "v:", "n", "l"],
    differs: "sets only `custom` resources",
    run: (call) => call.send("set"),
  },
];
