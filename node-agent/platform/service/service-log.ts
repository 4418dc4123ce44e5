import { readTail } from "../file-tail.ts";
import { host } from "../host.ts";
import { journalctl } from "../systemd/tools.ts";
import { LOG_FILE } from "../windows/installation.ts";

const LINES_MAX = 2_000;
const BYTES_MAX = 4 * 1024 * 1024;
const READ_MS_MAX = 3_000;

/** The end of the agent's own log. Rejects on Linux without a systemd journal. */
export const readServiceLog: () => Promise<string> = { linux: readJournal, windows: readLogFile }[
  host.name
];

export async function readLogFile(path: string = LOG_FILE): Promise<string> {
  return (await readTail(path, { bytesMax: BYTES_MAX }))?.bytes.toString() ?? "";
}

async function readJournal(): Promise<string> {
  const options = [
    "--unit=mirrorfarm.service",
    `--lines=${LINES_MAX}`,
    "--output=short-iso-precise",
    "--no-pager",
  ];
  return await journalctl.output(options, { timeout: READ_MS_MAX, maxBuffer: BYTES_MAX });
}
