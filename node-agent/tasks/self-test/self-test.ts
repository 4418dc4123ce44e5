/** Runs the self-test in a process of its own, and keeps the last results in the state directory. */

import { readFile, stat, writeFile } from "node:fs/promises";
import { release, version } from "node:os";
import { join } from "node:path";
import * as z from "zod/mini";
import { PROGRAM_MS_MAX } from "#model/shared/time-limits.ts";
import { PROGRAM_FOLDERS, withSystemPath } from "../../cluster/checks/host-checks.ts";
import { resultOfError, SelfTestResult, STEPS } from "../../modules/self-test/results.ts";
import { ProgramTimeout, runProgram } from "../../platform/exec-file.ts";
import { host } from "../../platform/host.ts";
import { hasSystemd } from "../../platform/systemd/tools.ts";

const PROGRAM = join(import.meta.dirname, "../../modules/self-test/self-test-main.ts");
const RECORD_FILE = "self-test.json";

const SelfTestRecord = z.object({
  fingerprint: z.string(),
  results: z.array(SelfTestResult),
});
export type SelfTestRecord = z.infer<typeof SelfTestRecord>;

/** False on Windows, and for agents that are not the system service, such as the playground's. */
export const isSystemNode = (stateDirectory: string): boolean =>
  process.getuid?.() === 0 && stateDirectory === host.stateDirectory && hasSystemd();

/** Changes with the kernel, systemd and nft. It starts no program, because the agent polls it. */
export async function systemFingerprint(): Promise<string> {
  const paths = PROGRAM_FOLDERS.flatMap((folder) => [`${folder}/systemctl`, `${folder}/nft`]);
  const files = await Promise.all(paths.map((path) => stat(path).catch(() => null)));
  const stamps = files.map((file) => file && `${file.size}:${file.mode}:${file.mtimeMs}`);
  return [release(), version(), ...stamps].join();
}

/** Null if it is missing or damaged; the test then runs again. */
export async function readSelfTest(stateDirectory: string): Promise<SelfTestRecord | null> {
  try {
    const text = await readFile(join(stateDirectory, RECORD_FILE), "utf8");
    return SelfTestRecord.parse(JSON.parse(text));
  } catch {
    return null;
  }
}

/** Needs root. Never rejects. */
export async function runSelfTest(stateDirectory: string): Promise<SelfTestRecord> {
  const fingerprint = await systemFingerprint();
  const results = await runSelfTestProgram(stateDirectory)
    .then((output) => SelfTestRecord.shape.results.parse(JSON.parse(output)))
    .catch((cause: unknown) => STEPS.map((step) => resultOfError(step, cause)));
  const record = { fingerprint, results };
  // On a full disk the results are still reported.
  await writeFile(join(stateDirectory, RECORD_FILE), JSON.stringify(record), { mode: 0o600 }).catch(
    () => undefined,
  );
  return record;
}

async function runSelfTestProgram(stateDirectory: string): Promise<string> {
  const options = {
    timeout: PROGRAM_MS_MAX,
    env: withSystemPath(),
    killSignal: "SIGKILL",
  } as const;
  const { error, stdout, stderr } = await runProgram(
    process.execPath,
    [PROGRAM, stateDirectory],
    options,
  );
  if (error === null) return stdout;
  if (error.killed) throw new ProgramTimeout("the self-test");
  throw new Error(/^\w*Error.*/m.exec(stderr)?.[0] ?? error.signal ?? error.message);
}
