/** Finds the systemd units that make up an application, starting from those that a module lists. */
import { needByName, nodeNeed } from "./node-units.ts";
import {
  dependenciesOf,
  isGrouping,
  isPattern,
  isTrigger,
  type ReadUnits,
  readUnits,
  type UnitFacts,
  unitName,
} from "./unit-facts.ts";

export type RelatedUnit = {
  /** The unit's own name, never an alias. `NAME@*.service` stands for all instances of a template. */
  readonly unit: string;
  readonly relation: "listed" | "part" | "trigger" | "triggered" | "dependency" | "job";
  /** For an operator, such as "part of app.service". */
  readonly reason: string;
  /** The listed unit that this one was reached from, as it was listed. */
  readonly root: string;
  readonly facts: UnitFacts;
};

type Relation = Pick<RelatedUnit, "relation" | "reason">;

const UNITS_MAX = 256;
/** systemd shows only instances, so a template is read through an instance that nothing starts. */
const PROBE = "@mirrorfarm-probe.";
const FOLLOWED = /\.(service|socket|timer|path|target)$/;

const stemOf = (unit: string): string => unit.replace(/\.\w+$/, "");
const probeOf = (unit: string): string => `${stemOf(unit).replace(/@.*/, "")}${PROBE}service`;

/**
 * Returns the listed units, in their order, and then the units that must move with them.
 * Changes nothing. Rejects if systemd does not answer.
 */
export async function findRelatedUnits(
  services: readonly string[],
  read: ReadUnits = readUnits,
  isExcluded: (unit: UnitFacts) => boolean = () => false,
): Promise<readonly RelatedUnit[]> {
  const members = new Map<string, RelatedUnit>();
  const template = services.map(unitName).find((name) => name.includes("@."));
  if (template !== undefined) {
    throw new Error(
      `${template} is a template: list an instance, such as ${template.replace("@.", "@main.")}`,
    );
  }
  const listed = await read(services.map(unitName));
  for (const root of services) {
    const name = unitName(root);
    const facts = listed.find(({ Id, Names }) => Id === name || Names.includes(name));
    if (facts === undefined) throw new Error(`invalid unit name "${root}"`);
    members.set(facts.Id, { unit: facts.Id, relation: "listed", reason: "listed", root, facts });
  }
  const pool = new Map(listed.map((facts) => [facts.Id, facts]));
  const requested = new Set(pool.keys());
  const load = async (names: readonly string[]): Promise<void> => {
    const fresh = [...new Set(names)].filter((name) => !requested.has(name));
    for (const name of fresh) requested.add(name);
    for (const facts of await read(fresh)) {
      if (facts.LoadState === "loaded" && !isExcluded(facts)) pool.set(facts.Id, facts);
    }
  };
  for (let size = 0; size < members.size;) {
    size = members.size;
    if (size > UNITS_MAX) throw new Error(`${services.join()} has over ${UNITS_MAX} related units`);
    // A unit that the node needs is refused, and its relatives are the whole system.
    const parents = [...members.values()].filter(({ facts }) => nodeNeed(facts) === null);
    await load(parents.flatMap(neighboursOf));
    await load([...pool.values()].flatMap(({ Id, Triggers }) => (isTrigger(Id) ? Triggers : [])));
    for (const loaded of pool.values()) {
      const facts = withTriggers(loaded, pool);
      const unit = facts.Id.replace(PROBE, "@*.");
      if (members.has(unit) || nodeNeed(facts) !== null) continue;
      for (const parent of parents) {
        const found = relationOf(facts, parent, members);
        if (found === null) continue;
        members.set(unit, { unit, ...found, root: parent.root, facts });
        break;
      }
    }
  }
  return [...members.values()].map((one) => ({ ...one, facts: withTriggers(one.facts, pool) }));
}

/** `TriggeredBy` lacks a disabled trigger, which systemd loads only for the moment of a request. */
function withTriggers(facts: UnitFacts, pool: ReadonlyMap<string, UnitFacts>): UnitFacts {
  const triggers = [...pool.values()].filter(({ Triggers }) => Triggers.includes(facts.Id));
  return {
    ...facts,
    TriggeredBy: [...new Set([...facts.TriggeredBy, ...triggers.map(({ Id }) => Id)])],
  };
}

function neighboursOf({ unit, facts }: RelatedUnit): readonly string[] {
  if (isPattern(unit)) return [];
  const stem = stemOf(unit);
  const named = [
    ...dependenciesOf(facts),
    ...facts.ConsistsOf,
    ...facts.BoundBy,
    ...facts.RequiredBy,
    ...facts.RequisiteOf,
    ...facts.WantedBy,
    ...facts.TriggeredBy,
    // Each connection of such a socket has an instance, which the template stands for.
    ...(facts.Accept === "yes" ? [] : facts.Triggers),
  ];
  const guessed = [
    ...["socket", "timer", "path"].map((type) => `${stem}.${type}`),
    ...(unit.includes("@") ? [] : [`${stem}-*.timer`, `${stem}-*.path`, probeOf(unit)]),
    ...facts.ConsistsOf.filter((name) => /@.+\.service$/.test(name)).map(probeOf),
  ];
  return [...named, ...guessed].filter((name) => FOLLOWED.test(name) && needByName(name) === null);
}

function relationOf(
  facts: UnitFacts,
  { unit: name, facts: parent }: RelatedUnit,
  members: ReadonlyMap<string, RelatedUnit>,
): Relation | null {
  if (isPattern(name)) return null;
  const isPart = [...facts.PartOf, ...facts.BindsTo].includes(name);
  if (parent.Accept === "yes" && probeOf(facts.Id) === probeOf(name) && facts.Id.includes("@")) {
    const reason = `started by ${name} for each connection`;
    return facts.Id.includes(PROBE) ? { relation: "triggered", reason } : null;
  }
  if (isTrigger(facts.Id) && facts.Triggers.includes(name))
    return { relation: "trigger", reason: `starts ${name}` };
  if (isPart) return { relation: "part", reason: `part of ${name}` };
  if (facts.Id.includes(PROBE)) return null;
  if (parent.Triggers.includes(facts.Id))
    return { relation: "triggered", reason: `started by ${name}` };
  if (dependenciesOf(parent).includes(facts.Id)) {
    if (isGrouping(parent)) return { relation: "part", reason: `grouped by ${name}` };
    // A unit that is enabled, or that another unit needs, is a service in its own right.
    const users = [
      ...facts.WantedBy,
      ...facts.RequiredBy,
      ...facts.BoundBy,
      ...facts.TriggeredBy,
      ...facts.PartOf,
    ];
    const isPrivate = users.every((user) => members.has(user)) && facts.UnitFileState !== "enabled";
    if (isPrivate) return { relation: "dependency", reason: `needed only by ${name}` };
  }
  return jobRelation(facts, parent);
}

/** A service that a timer or path unit starts, and that works on the application. */
function jobRelation(facts: UnitFacts, parent: UnitFacts): Relation | null {
  if (!facts.TriggeredBy.some((trigger) => /\.(timer|path)$/.test(trigger))) return null;
  if ([...dependenciesOf(facts), ...facts.Requisite].includes(parent.Id))
    return { relation: "job", reason: `a job that needs ${parent.Id}` };
  // The name alone is not enough: unrelated packages share prefixes.
  const isSameUser = facts.User === parent.User && !["", "root", "0"].includes(facts.User);
  const areLocal = [facts, parent].every(({ FragmentPath }) => FragmentPath.startsWith("/etc/"));
  return facts.Id.startsWith(`${stemOf(parent.Id)}-`) && (isSameUser || areLocal)
    ? { relation: "job", reason: `a job named after ${parent.Id}` }
    : null;
}
