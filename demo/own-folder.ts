/** The playground's folder is deleted on exit, so it must never contain a user's files. */
import {
  accessSync,
  chmodSync,
  constants,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readProcess } from "../node-agent/platform/proc/process-table.ts";

const OWNER_FILE = "playground.json";
/** The path of a Unix socket below the folder must fit in 107 bytes. */
const FOLDER_BYTES_MAX = 60;

function isWritable(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** `.playground` in `parent`, or a temporary folder if `parent` is read-only or too deep. */
export function defaultFolder(parent: string): string {
  const folder = join(parent, ".playground");
  if (isWritable(parent) && Buffer.byteLength(folder) <= FOLDER_BYTES_MAX) return folder;
  const temporary = mkdtempSync(join(tmpdir(), "playground-"));
  chmodSync(temporary, 0o711);
  return temporary;
}

/** Claims the folder for this process, or returns an error message. */
export function claimFolder(folder: string): string | null {
  mkdirSync(folder, { recursive: true, mode: 0o711 });
  const ownerFile = join(folder, OWNER_FILE);
  if (!existsSync(ownerFile)) {
    if (readdirSync(folder).length > 0) {
      return `${folder} is not empty and is not a playground directory: choose another --folder`;
    }
  } else {
    const owner: Owner = JSON.parse(readFileSync(ownerFile, "utf8"));
    if (startTimeOf(owner.id) === owner.start) {
      return `process ${owner.id} is already running a playground in ${folder}: stop it, or choose another --folder (and --network, --port, --service-port, --control-port)`;
    }
  }
  const self: Owner = { id: process.pid, start: startTimeOf(process.pid) ?? "" };
  writeFileSync(ownerFile, JSON.stringify(self));
  return null;
}

export const removeFolder = (folder: string): void =>
  rmSync(folder, { recursive: true, force: true });

type Owner = { readonly id: number; readonly start: string };

/** Detects PID reuse. */
const startTimeOf = (id: number): string | undefined => readProcess(id)?.startTicks.toString();
