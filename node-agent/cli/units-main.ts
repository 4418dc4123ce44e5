/** `mirrorfarm-units check|prepare|list|containers`: acts on the comma-separated list in SERVICES. */
import { basename } from "node:path";
import { splitList } from "#model/module/parameters/declarations.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { createManagedDirectories } from "../modules/processes/managed-directories.ts";
import { findRelatedUnits, type RelatedUnit } from "../modules/processes/related-units.ts";
import { isPattern, readUnits, type UnitFacts } from "../modules/processes/unit-facts.ts";
import { formatUnitList, readUnitList } from "../modules/processes/unit-list.ts";
import { describeRefusal, whyUnitIsRefused } from "../modules/processes/unit-refusal.ts";
import { containerOf, scopesOf } from "../modules/processes/unit-scopes.ts";
import { readOrEmpty } from "../platform/files/read-or-empty.ts";

const REFUSALS_MAX = 3;

const moduleId = process.env["SAFEMODULE"] ?? "";
const services = splitList(process.env["SERVICES"] ?? "");

function otherOwners({ DropInPaths }: UnitFacts): { owner: string; path: string }[] {
  return DropInPaths.flatMap((path) => {
    const owner = /^ConditionPathExists=\/run\/mirrorfarm-(.+)\.serving$/m.exec(
      readOrEmpty(path),
    )?.[1];
    if (owner === undefined || owner === moduleId || basename(path) !== `mirrorfarm-${owner}.conf`)
      return [];
    return [{ owner, path }];
  });
}

/** A unit with the conditions of two modules would run only where both of them serve. */
const otherClaims = ({ unit, facts }: RelatedUnit): string[] =>
  otherOwners(facts).map(
    ({ owner, path }) =>
      `${unit} belongs to the module ${owner} (${path}). Instead, put both applications in one module`,
  );

async function check(): Promise<void> {
  const all = await findRelatedUnits(services);
  const refusals = [
    ...all.flatMap((unit) => whyUnitIsRefused(unit, all) ?? []).map(describeRefusal),
    ...all.flatMap(otherClaims),
  ];
  if (refusals.length > 0) throw new Error(refusals.slice(0, REFUSALS_MAX).join("\n"));
}

async function run(action: string): Promise<string> {
  if (action === "containers") {
    const claimed = readUnitList(moduleId).map(({ unit }) => unit);
    return scopesOf(claimed).filter(containerOf).join("\n");
  }
  // Only the package's removal script uses this action.
  if (action === "retire" && process.argv[3] !== undefined) {
    const { retireAllCopies } = await import("../modules/retirement/retire-copy.ts");
    const notices = await retireAllCopies(process.argv[3]);
    const { releaseAllJobs } = await import("../tasks/units/standby/module-jobs.ts");
    await releaseAllJobs(process.argv[3]);
    return notices.join("\n");
  }
  if (action === "check") return check().then(() => "");
  if (action !== "prepare" && action !== "list")
    throw new Error("usage: mirrorfarm-units check|prepare|list|containers");
  // A module that was installed later may have a unit that refers to one of these services.
  const all = await findRelatedUnits(services, readUnits, (unit) => otherOwners(unit).length > 0);
  if (action === "prepare") {
    for (const { unit, facts } of all) if (!isPattern(unit)) createManagedDirectories(facts);
  }
  return formatUnitList(all, splitList(process.env["AUXILIARY_SERVICES"] ?? ""));
}

try {
  const output = await run(process.argv[2] ?? "");
  if (output !== "") console.log(output);
} catch (error) {
  console.error(describeError(error));
  process.exitCode = 1;
}
