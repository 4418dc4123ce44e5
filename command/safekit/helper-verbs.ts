/** Tools for scripts. They do not need the agent. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { Node } from "@xmldom/xmldom";
import { host } from "../../node-agent/platform/host.ts";
import { signal } from "../../node-agent/platform/proc/process-table.ts";
import { EXIT } from "../shared/exit.ts";
import { type Invocation, usageError } from "./invocation.ts";
import type { Verb } from "./verb.ts";

type XPath = { select(expression: string, root: Node): Node[] | string | number | boolean };

const BOUNDCMD_TIMED_OUT = 2;
const SIGNALS = new Map<string, NodeJS.Signals | null>([
  ["test", null],
  ["terminate", "SIGKILL"],
  ["9", "SIGKILL"],
  ["15", "SIGTERM"],
]);

async function boundcmd({ words: [seconds, program = "", ...args] }: Invocation): Promise<number> {
  const child = spawn(...host.invocation([program, ...args], { stdio: "inherit" }));
  try {
    const [code] = await once(child, "exit", {
      signal: AbortSignal.timeout(Number(seconds) * 1_000),
    });
    return code ?? EXIT.failed;
  } catch (error) {
    if (child.pid === undefined) throw error;
    host.processes.killTree(child.pid);
    return BOUNDCMD_TIMED_OUT;
  }
}

async function xpathGet(call: Invocation): Promise<number> {
  const [expression = "", file] = call.words;
  if (file === undefined) throw usageError("missing file; usage: xpathGet XPATH FILE");
  const { DOMParser } = await import("@xmldom/xmldom");
  // Hidden from tsc: the package's types would add the DOM globals to the whole project.
  const { default: xpath }: { default: XPath } = await import("xpath" satisfies string);
  const source = readFileSync(file, "utf8").trimStart();
  const document = new DOMParser().parseFromString(source, "text/xml");
  const found = xpath.select(expression, document);
  if (!Array.isArray(found)) return call.print([String(found)]);
  return found.length === 0
    ? EXIT.failed
    : call.print(found.map((node) => node.nodeValue ?? node.textContent ?? ""));
}

/** Matches as `<proc>` does; a null name matches every process. */
async function findProcesses(
  name: string | null,
  argRegex: string | null,
): Promise<{ id: number; line: string }[]> {
  const { processMatcher } = await import("../../node-agent/modules/checkers/process-watch.ts");
  const matches = processMatcher({
    name: name ?? "",
    nameRegex: name === null ? "." : null,
    argRegex,
  });
  return host.processes.list(null).flatMap(({ processId: id, command }) => {
    const commandLine = host.processes.commandLine(id);
    const isMatch = id !== process.pid && matches({ command, commandLine });
    return isMatch ? { id, line: `${id} ${command} ${commandLine}` } : [];
  });
}

async function kill(call: Invocation): Promise<number> {
  const name = call.options.get("name");
  const level = SIGNALS.get(call.options.get("level") ?? "");
  if (!name || level === undefined)
    throw usageError("kill needs -name=NAME and -level=test|terminate|9|15");
  const found = await findProcesses(name, call.options.get("argregex") ?? null);
  if (level !== null) for (const { id } of found) signal(id, level);
  return found.length === 0 ? EXIT.failed : call.print(found.map(({ line }) => line));
}

async function processTree(call: Invocation): Promise<number> {
  const [action, name = "all", argRegex = null] = call.words;
  const found = await findProcesses(name === "all" && action !== "kill" ? null : name, argRegex);
  if (action === "kill") for (const { id } of found) host.processes.killTree(id);
  return call.print(found.map(({ line }) => line));
}

export const HELPER_VERBS: readonly Verb[] = [
  {
    name: "boundcmd",
    usage: "SECONDS COMMAND...",
    words: /^\d{1,6} ./,
    parsing: "raw",
    run: boundcmd,
  },
  { name: "xpathGet", usage: "XPATH FILE", words: /. ./, parsing: "raw", run: xpathGet },
  {
    name: "kill",
    usage: "-name=NAME [-argregex=REGEX] -level=test|terminate|9|15",
    options: ["name:", "argregex:", "level:"],
    run: kill,
  },
  {
    name: "-r processtree",
    usage: "list all|list NAME [REGEX]|kill NAME [REGEX]",
    words: /^(list|kill) ./,
    parsing: "raw",
    run: processTree,
  },
  {
    name: "-r errdpoll_running",
    differs: "prints the processes instead of writing a file",
    run: processTree,
  },
];
