import { existsSync, readFileSync } from "node:fs";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { moduleLogFiles } from "../../node-agent/platform/module-log.ts";
import { writeSafely } from "../../node-agent/platform/safe-path.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { type Invocation, usageError } from "./invocation.ts";
import { ANY_WORDS, SOME_WORDS, type Verb } from "./verb.ts";

const FOLLOW_MS = 500;

/** Reads the files, so that it works while the agent is down. */
function readLog(
  call: Invocation,
  moduleId = call.moduleId,
  levels = call.options.has("A") ? "CEUSID" : "CEUS",
): string[] {
  const files = moduleLogFiles(call.ports.stateDirectory, moduleId);
  if (!existsSync(dirname(files[0]))) {
    throw new CliError(EXIT.failed, `unknown module "${moduleId}": see safekit module list`);
  }
  return files
    .filter(existsSync)
    .flatMap((path) => readFileSync(path, "utf8").split("\n"))
    .filter((line) => levels.includes(line.split(" | ")[2] ?? "none"));
}

function lineCount({ options }: Invocation): number {
  const count = options.get("s") ?? "300";
  if (/^[1-9]\d*$/.test(count)) return Number(count);
  throw usageError(`invalid line count "${count}": use a positive integer`);
}

async function logview(call: Invocation): Promise<number> {
  let shown = readLog(call);
  call.print(shown.slice(-lineCount(call)));
  while (process.stdout.isTTY) {
    await sleep(FOLLOW_MS);
    const lines = readLog(call);
    call.print(lines.slice(lines.lastIndexOf(shown.at(-1) ?? "") + 1));
    shown = lines;
  }
  return EXIT.done;
}

export const LOG_VERBS: readonly Verb[] = [
  ...(["printi", "printw", "printe"] as const).map(
    (name): Verb => ({
      name,
      usage: "MESSAGE",
      words: ANY_WORDS,
      parsing: "text",
      run: (call) => call.send(name),
    }),
  ),
  {
    name: "log",
    usage: "[-A] [-s LINES]",
    options: ["A", "s:", "l:"],
    differs: "the messages are Mirrorfarm's, in English and UTC",
    run: (call) => call.print(readLog(call).slice(-lineCount(call))),
    remote: (call, host) =>
      call.mirrorfarm(
        "events",
        "-m",
        call.moduleId,
        "-n",
        host,
        "--limit",
        String(lineCount(call)),
      ),
  },
  {
    name: "logview",
    usage: "[-A] [-s LINES]",
    options: ["A", "s:", "l:"],
    differs: "follows the log only on a terminal",
    run: logview,
  },
  {
    name: "logsave",
    usage: "[-A] FILE",
    words: SOME_WORDS,
    options: ["A", "l:"],
    async run(call) {
      await writeSafely(call.words.join(" "), `${readLog(call).join("\n")}\n`);
      return EXIT.done;
    },
  },
  {
    name: "cmdlog",
    differs:
      "lists this node's `safekit` commands that change something; `mirrorfarm audit` has the others",
    async run(call) {
      const lines = (await call.reports()).flatMap(({ moduleId }) =>
        readLog(call, moduleId, "U").map((line) => `${line} (${moduleId})`),
      );
      return call.print(lines.sort());
    },
  },
];
