/**
 * `mirrorfarm-machine cut-over|roll-back`: the steps of `protect --machine` on the original node.
 * Each runs again below `adopt.sh isolate`, in a mount namespace of its own.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { describeError } from "#model/shared/describe-error.ts";
import { retiredPath } from "#model/states/retirement.ts";
import {
  ADOPT,
  Adoption,
  type AdoptionRecord,
  imageOf,
  markerOf,
  partialOf,
} from "../tasks/machine/source/adoption.ts";

/** A later start does not belong to the job, whose rollback has not reached this node. */
const COPY_VALID_MS = 2 * 3_600_000;

const [action = "", ...flags] = process.argv.slice(2);
const stateDirectory = process.env["SAFEVAR"] ?? "/var/lib/mirrorfarm";
const adoption = new Adoption(stateDirectory);

function isCutOverDue(record: AdoptionRecord): boolean {
  const { moduleId, phase, atMs, error } = record;
  if (moduleId !== process.env["SAFEMODULE"] || imageOf(record) !== process.env["MACHINE_IMAGE"])
    return false;
  if (phase === "returned" && error !== undefined) throw new Error(error);
  if (phase === "copied") return Date.now() < atMs + COPY_VALID_MS;
  return phase === "stopping" || (phase === "switched" && existsSync(partialOf(record)));
}

/** A complete image boots without the record, as long as the original services are retired. */
function readRecord(): AdoptionRecord | undefined {
  try {
    return adoption.read();
  } catch (error) {
    const { SAFEMODULE = "", MACHINE_IMAGE = "" } = process.env;
    const isRetired = existsSync(retiredPath(markerOf(SAFEMODULE)));
    if (action === "cut-over" && isRetired && existsSync(MACHINE_IMAGE)) return undefined;
    throw error;
  }
}

/** The module writes this file at its start, and deletes it when it is uninstalled. */
const isInstalled = ({ moduleId }: AdoptionRecord): boolean =>
  existsSync(`/etc/profile.d/mirrorfarm-machine-${moduleId}.sh`);

async function requireNewestDisk(record: AdoptionRecord): Promise<void> {
  const { moduleId, phase } = record;
  const remedy = `run mirrorfarm module uninstall ${moduleId}, while this node is its primary`;
  if (isInstalled(record)) throw new Error(`first ${remedy}`);
  if (phase !== "returning") return;
  const { otherLastPrimary } = await import("../modules/retirement/retire-copy.ts");
  const { loadIdentity } = await import("../cluster/identity/identity-store.ts");
  const identity = await loadIdentity(stateDirectory);
  const other = identity.ok
    ? otherLastPrimary(stateDirectory, identity.value.nodeId, moduleId)
    : null;
  if (other !== null)
    throw new Error(
      `${other} was the last primary, so this node's disk is old: create ${moduleId} again with --data-from ${other}, and then ${remedy}`,
    );
}

async function run(): Promise<string> {
  const record = readRecord();
  const isSupervised = flags.includes("--supervised");
  if (action === "cut-over") {
    if (record === undefined || !isCutOverDue(record)) return "";
  } else if (!isSupervised && action !== "roll-back") {
    throw new Error("usage: mirrorfarm-machine cut-over|roll-back");
  } else if (
    record === undefined ||
    !(isSupervised || ["returning", "returned"].includes(record.phase))
  ) {
    // Only the job knows whether this node has the newest data.
    throw new Error("no rollback is incomplete on this node");
  } else if (!isSupervised) {
    await requireNewestDisk(record);
  }
  if (!flags.includes("--isolated")) {
    const command = [
      ADOPT,
      "isolate",
      process.execPath,
      import.meta.filename,
      action,
      "--isolated",
    ];
    const [code] = await once(
      spawn("bash", command, { cwd: adoption.folder, stdio: "inherit" }),
      "exit",
    );
    process.exitCode = code ?? 1;
    return "";
  }
  process.umask(0o022);
  if (isSupervised)
    process.stdin
      .on("end", () => process.kill(0, "SIGKILL"))
      .resume()
      .unref();
  if (action === "cut-over")
    return await (await import("../tasks/machine/adoption/cut-over.ts")).cutOver(adoption, record);
  if (action === "check")
    return await (await import("../tasks/machine/adoption/require-room.ts")).checkRunningMachine(
      record,
    );
  if (action === "copy")
    return await (await import("../tasks/machine/adoption/copy-system.ts")).copyLive(
      adoption,
      record,
      console.log,
    );
  return await (await import("../tasks/machine/adoption/roll-back.ts")).rollBack(
    adoption,
    record,
    console.log,
  );
}

try {
  const output = await run();
  if (output !== "") console.log(output.replaceAll("\n", " "));
} catch (error) {
  console.error(describeError(error).replaceAll("\n", " "));
  process.exitCode = 1;
}
