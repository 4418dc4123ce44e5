/**
 * The units that a module has claimed on this node. `mirrorfarm-units list` prints the list,
 * units.sh stores it, and the agent watches and fences its units.
 */

import { readOrEmpty } from "../../platform/files/read-or-empty.ts";
import type { RelatedUnit } from "./related-units.ts";
import { unitName } from "./unit-facts.ts";
import { auxiliaryUnits, type UnitRole, unitRoles } from "./unit-roles.ts";

export type ClaimedUnit = {
  readonly unit: string;
  readonly role: UnitRole;
  readonly relation: string;
  /** The listed unit that it belongs to. */
  readonly root: string;
  /** Its failure is reported, and does not restart the application. */
  readonly isAuxiliary: boolean;
};

const ROLES: readonly UnitRole[] = ["start", "watch", "idle"];

/** The module's units can start only while this file exists (units.sh). */
export const permitPath = (moduleId: string): string => `/run/mirrorfarm-${moduleId}.serving`;

/** A line for each unit, in start order: a socket cannot start after its service. */
export function formatUnitList(
  all: readonly RelatedUnit[],
  declaredAuxiliary: readonly string[] = [],
): string {
  const auxiliary = auxiliaryUnits(all, declaredAuxiliary);
  const roles = unitRoles(all);
  const rank = ({ unit }: RelatedUnit): number =>
    unit.endsWith(".socket") ? 0 : /\.(timer|path)$/.test(unit) ? 2 : 1;
  return all
    .toSorted((a, b) => rank(a) - rank(b))
    .map(({ unit, relation, root }) => {
      const line = `${unit} ${roles.get(unit)} ${relation} ${unitName(root)}`;
      return auxiliary.has(unit) ? `${line} auxiliary` : line;
    })
    .join("\n");
}

export function parseUnitList(text: string): readonly ClaimedUnit[] {
  return text.split("\n").flatMap((line) => {
    const [unit = "", word, relation = "", root, mark] = line.split(" ");
    const role = ROLES.find((one) => one === word);
    if (role === undefined || root === undefined) return [];
    return [{ unit, role, relation, root, isAuxiliary: mark === "auxiliary" }];
  });
}

/** Empty for a module whose scripts keep no list. */
export const readUnitList = (moduleId: string): readonly ClaimedUnit[] =>
  parseUnitList(readOrEmpty(`/run/mirrorfarm-${moduleId}.units`));
