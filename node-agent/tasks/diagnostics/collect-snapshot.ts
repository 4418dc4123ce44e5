/** A node's part of a support archive. Only the files named here are read: never a key, never data. */
import { statfs } from "node:fs/promises";
import * as os from "node:os";
import { join } from "node:path";
import { setImmediate as yieldToEvents } from "node:timers/promises";
import { isArchivePath, type NodeSnapshot } from "#model/contract/diagnostics/support-archive.ts";
import { whyWithheld } from "#model/diagnostics/module-secrets.ts";
import { type Redact, redactedJson } from "#model/diagnostics/redact.ts";
import { redactedFileText } from "#model/diagnostics/redact-file.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { logFileNames, moduleFolder, moduleIds } from "../../modules/installed/log-files.ts";
import { installedFiles } from "../../modules/installed/module-files.ts";
import { readTail } from "../../platform/file-tail.ts";

export type SnapshotSource = {
  readonly stateDirectory: string;
  readonly redact: Redact;
  status(): Promise<unknown>;
  serviceLog(): Promise<string>;
};

const NODE_FILES = ["node.json", "configuration.json"];
const MODULE_FILES = [
  "installed.json",
  "quorum.json",
  "watermarks.json",
  "layout.json",
  "farm.json",
];
const FILE_BYTES_MAX = 1024 * 1024;
/** Redaction runs on the agent's main thread, between its other work. */
const SLICE_LENGTH = 64 * 1024;

/** Logs are cut to their last lines to fit `logBytesMax` in total. Read errors go into `notes`. */
export async function collectSnapshot(
  source: SnapshotSource,
  logBytesMax: number,
): Promise<NodeSnapshot> {
  const { stateDirectory, redact } = source;
  const snapshot: NodeSnapshot = { files: [], notes: [] };
  const add = async (path: string, read: () => Promise<string | null>): Promise<void> => {
    try {
      if (!isArchivePath(path)) throw new Error("the name is not portable");
      const text = await read();
      if (text !== null) snapshot.files.push({ path, text });
    } catch (error) {
      snapshot.notes.push(redact(`${path}: ${describeError(error)}`));
    }
  };
  const copy = (path: string, bytesMax: number): Promise<void> =>
    add(path, async () => {
      const tail = await readTail(join(stateDirectory, path), { bytesMax });
      if (tail === null) return null;
      if (tail.offset > 0) snapshot.notes.push(`${path}: first ${tail.offset} bytes omitted`);
      return redactInSlices(tail.bytes.toString(), redact);
    });
  await add("status.json", async () => redactedJson(await source.status(), redact));
  await add("system.json", async () => redactedJson(await systemFacts(stateDirectory), redact));
  await add("agent.log", async () =>
    redactInSlices(lastLines(await source.serviceLog(), logBytesMax / 8), redact),
  );
  for (const name of NODE_FILES) await copy(name, FILE_BYTES_MAX);
  const modules = await moduleIds(stateDirectory);
  for (const moduleId of modules) {
    const prefix = `modules/${moduleId}`;
    for (const name of MODULE_FILES) await copy(`${prefix}/${name}`, FILE_BYTES_MAX);
    await add(prefix, async () => {
      const files = await installedFiles(moduleFolder(stateDirectory, moduleId));
      for (const file of files) {
        await add(`${prefix}/installed/${file.path}`, async () => {
          const reason = whyWithheld(file);
          if (reason !== null) throw new Error(reason);
          await yieldToEvents();
          return redactedFileText(file, redact);
        });
      }
      // The agent's logs get half of the byte limit, and the scripts' logs the other half.
      const names = await logFileNames(stateDirectory, moduleId);
      const isScriptLog = (name: string): boolean => name.startsWith("userlog_");
      for (const name of names) {
        const count = names.filter((other) => isScriptLog(other) === isScriptLog(name)).length;
        await copy(`${prefix}/log/${name}`, Math.floor(logBytesMax / modules.length / 2 / count));
      }
      return null;
    });
  }
  return snapshot;
}

const lastLines = (text: string, lengthMax: number): string =>
  text.length <= lengthMax ? text : text.slice(text.indexOf("\n", text.length - lengthMax) + 1);

async function redactInSlices(text: string, redact: Redact): Promise<string> {
  const slices: string[] = [];
  for (let from = 0; from < text.length;) {
    const to = text.indexOf("\n", from + SLICE_LENGTH) + 1 || text.length;
    // Extends the slice to the end of a PEM key, which can only be redacted as a whole.
    const keyEnd = text
      .slice(to, to + SLICE_LENGTH / 4)
      .search(/(?<=-----END [A-Z ]{1,40}-----\n)/);
    const end = to + Math.max(0, keyEnd);
    slices.push(redact(text.slice(from, end)));
    from = end;
    await yieldToEvents();
  }
  return slices.join("");
}

async function systemFacts(stateDirectory: string): Promise<object> {
  const disk = await statfs(stateDirectory);
  return {
    hostname: os.hostname(),
    system: `${os.type()} ${os.release()} ${os.machine()}`,
    nodeVersion: process.version,
    uptimeSeconds: Math.round(os.uptime()),
    processors: os.availableParallelism(),
    loadAverage: os.loadavg(),
    memoryBytes: os.totalmem(),
    freeMemoryBytes: os.freemem(),
    stateDiskBytes: disk.blocks * disk.bsize,
    freeStateDiskBytes: disk.bavail * disk.bsize,
    interfaces: os.networkInterfaces(),
  };
}
