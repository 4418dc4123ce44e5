/** Starts and stops units that no module controls. */
import {
  isRunning,
  isTrigger,
  readUnits,
  type UnitFacts,
} from "../../modules/processes/unit-facts.ts";
import { reloadUnits } from "../../modules/retirement/application-units.ts";
import { RetiredUnits } from "../../modules/retirement/retired-units.ts";
import { systemctl, systemdRun } from "../../platform/systemd/tools.ts";

/** Each method rejects with a message for the operator. */
export type Units = {
  /** Those of `units` that run now, and that could be started again. */
  active(units: readonly string[]): Promise<string[]>;
  /** The other such units that would stop with `units`. */
  dependents(units: readonly string[]): Promise<string[]>;
  start(units: readonly string[]): Promise<void>;
  stop(units: readonly string[]): Promise<void>;
  /** Lets the units start again, if the removal of the module has retired them. */
  reinstate(moduleId: string): Promise<void>;
  /** Returns the units that were enabled. */
  disable(units: readonly string[]): Promise<string[]>;
};

async function runJob(verb: string, units: readonly string[]): Promise<string | null> {
  if (units.length === 0) return null;
  const { error, stderr } = await systemctl.run([verb, "--", ...units]);
  return error === null ? null : stderr.trim().replaceAll("\n", " ") || error.message;
}

/** A socket cannot start after its service, and would start the service again after a stop. */
const triggersFirst = (units: readonly string[]): string[] => [
  ...units.filter(isTrigger),
  ...units.filter((unit) => !isTrigger(unit)),
];

/**
 * Starts or stops the units in one transaction, as a boot or a shutdown does. systemctl makes one for
 * each, and so would stop a database before the unit that is ordered after it. Reports no error.
 */
async function inOrder(dependency: "Wants" | "Conflicts", units: readonly string[]): Promise<void> {
  if (units.length < 2) return;
  const list = units.join(" ").replaceAll("\\", "\\\\");
  const settings = [
    "Type=oneshot",
    "DefaultDependencies=no",
    `${dependency}=${list}`,
    `After=${list}`,
  ];
  await systemdRun.run(["--collect", ...settings.map((one) => `--property=${one}`), "true"]);
}

/** The running units and their dependents, which systemd stops with them but does not start again. */
export async function withDependents(units: readonly string[]): Promise<UnitFacts[]> {
  const running: UnitFacts[] = [];
  const seen = new Set(units);
  for (let names = [...seen]; names.length > 0;) {
    const found = (await readUnits(names)).filter(isRunning);
    running.push(...found);
    const dependents = found.flatMap((unit) => [
      ...[...unit.RequiredBy, ...unit.RequisiteOf],
      ...[...unit.BoundBy, ...unit.ConsistsOf],
    ]);
    names = [...new Set(dependents)].filter((name) => !seen.has(name));
    for (const name of names) seen.add(name);
  }
  return running;
}

export const systemdUnits: Units = {
  async active(units) {
    const found = await readUnits(units);
    return found.filter((unit) => isRunning(unit) && unit.Transient !== "yes").map(({ Id }) => Id);
  },
  async dependents(units) {
    const found = (await withDependents(units)).filter(({ Transient }) => Transient !== "yes");
    return found.map(({ Id }) => Id).filter((unit) => !units.includes(unit));
  },
  async start(units) {
    await runJob("reset-failed", units);
    await inOrder("Wants", units);
    const errors: string[] = [];
    for (const unit of triggersFirst(units)) {
      const error = await runJob("start", [unit]);
      if (error !== null) errors.push(error);
    }
    if (errors.length > 0) throw new Error(errors.join(" "));
    // systemctl also succeeds if a condition has skipped the start.
    const skipped = (await readUnits(units)).find(
      (unit) => !isRunning(unit) && unit.ConditionResult === "no",
    );
    if (skipped !== undefined) throw new Error(`a condition of ${skipped.Id} prevents its start`);
  },
  async stop(units) {
    const loaded = (await readUnits(units)).filter(({ ActiveState }) => ActiveState !== "inactive");
    const names = triggersFirst(loaded.map(({ Id }) => Id));
    await inOrder("Conflicts", names);
    const error = await runJob("stop", names);
    if (error !== null) throw new Error(error);
  },
  async reinstate(moduleId) {
    if (new RetiredUnits().reinstateModule(moduleId)) await reloadUnits();
  },
  async disable(units) {
    const found = (await readUnits(units)).filter((unit) => unit.UnitFileState === "enabled");
    const enabled = found.map(({ Id }) => Id);
    const error = await runJob("disable", enabled);
    if (error !== null) throw new Error(error);
    return enabled;
  },
};
