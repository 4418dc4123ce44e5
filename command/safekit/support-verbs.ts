import { mkdirSync, readdirSync, readFileSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { logDirectory, logFileNames } from "../../node-agent/modules/installed/log-files.ts";
import { INSTALLATION } from "../../node-agent/platform/installation.ts";
import { writeSafely } from "../../node-agent/platform/safe-path.ts";
import { EXIT } from "../shared/exit.ts";
import type { Invocation } from "./invocation.ts";
import { SOME_WORDS, type Verb } from "./verb.ts";

const DUMPS_KEPT = 3;

async function logFiles(
  { ports: { stateDirectory } }: Invocation,
  moduleId: string,
): Promise<{ name: string; path: string }[]> {
  const names = await logFileNames(stateDirectory, moduleId);
  return names.map((name) => ({ name, path: join(logDirectory(stateDirectory, moduleId), name) }));
}

async function snapshot(call: Invocation, file: string): Promise<number> {
  const { moduleId, configurationVersion } = await call.report();
  const archive = join(
    call.ports.stateDirectory,
    "modules",
    moduleId,
    `${configurationVersion}.safe`,
  );
  const { writeZip } = await import("#model/module-file/support-archive.ts");
  const logs = await logFiles(call, moduleId);
  const zip = await writeZip([
    { path: "status.json", content: JSON.stringify(await call.status(), null, 2) },
    { path: `${moduleId}.safe`, content: readFileSync(archive) },
    ...logs.map(({ name, path }) => ({ path: `log/${name}`, content: readFileSync(path) })),
  ]);
  await writeSafely(file, zip, { mode: 0o600 });
  return call.print([file]);
}

async function dump(call: Invocation): Promise<number> {
  const folder = join(
    call.ports.stateDirectory,
    "snapshot",
    "modules",
    (await call.report()).moduleId,
  );
  mkdirSync(folder, { recursive: true });
  await snapshot(call, join(folder, `dump_${new Date().toISOString().replaceAll(":", "")}.zip`));
  const dumps = readdirSync(folder).filter((name) => /^dump_.*\.zip$/.test(name));
  for (const name of dumps.sort().slice(0, -DUMPS_KEPT)) rmSync(join(folder, name));
  return EXIT.done;
}

export const SUPPORT_VERBS: readonly Verb[] = [
  {
    name: "snapshot",
    usage: "FILE.zip",
    words: SOME_WORDS,
    differs: "holds the node's status, the module and its logs, and has no password",
    run: (call) => snapshot(call, call.words.join(" ")),
  },
  { name: "dump", differs: "writes a zip file below `$SAFEVAR/snapshot`", run: dump },
  {
    name: "clean",
    usage: "[all|log]",
    words: /^(all|log)?$/,
    differs: "only empties the logs",
    async run(call) {
      for (const { moduleId } of await call.reports()) {
        // Not deleted: a daemon may still be writing to its script's log.
        for (const { path } of await logFiles(call, moduleId)) truncateSync(path);
      }
      return EXIT.done;
    },
  },
  ...(["incloop", "resetloop", "checkloop"] as const).map(
    (name): Verb => ({ name, run: (call) => call.send(name) }),
  ),
  {
    name: "-p",
    run: (call) =>
      call.print([
        `SAFE=${INSTALLATION.root}`,
        `SAFEVAR=${call.ports.stateDirectory}`,
        `SAFEBIN=${join(call.ports.stateDirectory, "commands")}`,
      ]),
  },
];
