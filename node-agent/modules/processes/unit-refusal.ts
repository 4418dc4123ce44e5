/** Decides whether a module may control a unit. */
import { needByName, nodeNeed } from "./node-units.ts";
import type { RelatedUnit } from "./related-units.ts";
import { isOneshot, isRunning, isTrigger } from "./unit-facts.ts";
import { auxiliaryUnits, unitRoles } from "./unit-roles.ts";

export type UnitRefusal = { readonly unit: string; readonly why: string; readonly instead: string };

export const DOCKER_CLIENT = /\bdocker(-compose\b| (compose|run|start|container)\b)/;
const PODMAN_AS_OTHER_USER = /\b(sudo|su|runuser) [^;]*\bpodman\b/;
const DOCKER_UNITS = ["containerd.service", "docker.service"];

/** `all` is the result of `findRelatedUnits`. Null if the unit can move between nodes. */
export function whyUnitIsRefused(
  { unit, relation, reason, root, facts }: RelatedUnit,
  all: readonly RelatedUnit[],
): UnitRefusal | null {
  const subject = relation === "listed" ? unit : `${unit} (${reason})`;
  const refuse = (why: string, instead: string): UnitRefusal => ({
    unit,
    why: `${subject} ${why}`,
    instead,
  });
  const need = nodeNeed(facts);
  if (need !== null) return refuse(`must run on every node: ${need.purpose}`, need.advice);
  // systemd stops these together with the unit.
  const dependent = [...facts.RequiredBy, ...facts.BoundBy, ...facts.ConsistsOf].find(
    (name) => needByName(name) !== null,
  );
  if (dependent !== undefined) {
    return refuse(
      `cannot be stopped without ${dependent}, which the node needs`,
      "remove that dependency, or run a second instance for the application and list its unit",
    );
  }
  if (/\.(device|slice|scope|swap)$/.test(unit))
    return refuse("cannot be started as a service", "list the services that use it");
  if (facts.Transient === "yes" && relation === "listed")
    return refuse("is transient, so it is lost when it stops", "write a unit file on every node");
  if (
    facts.RefuseManualStop === "yes" ||
    (facts.RefuseManualStart === "yes" && relation === "listed")
  ) {
    return refuse(
      "refuses manual starts or stops",
      `set RefuseManualStart=no and RefuseManualStop=no with systemctl edit ${unit}`,
    );
  }
  const hasEngine = DOCKER_UNITS.every((name) => all.some((other) => other.unit === name));
  if (DOCKER_CLIENT.test(facts.ExecStart) && !hasEngine) {
    return refuse(
      "leaves its containers to the Docker daemon, which can start them on any node",
      "run them with podman or podman-compose, or list containerd and docker before this unit",
    );
  }
  if (PODMAN_AS_OTHER_USER.test(facts.ExecStart)) {
    return refuse(
      "starts its containers in a login session, where they cannot be traced to the unit",
      "set User= in the unit and call podman directly",
    );
  }
  if (relation === "listed") return null;
  // A group can want a shared service, such as a database, whose stop would stop its other users.
  const outsider = [...facts.RequiredBy, ...facts.BoundBy].find(
    (name) => name.endsWith(".service") && !all.some((member) => member.unit === name),
  );
  const isOnlyGrouped = relation === "part" && facts.PartOf.length + facts.BindsTo.length === 0;
  if (isOnlyGrouped && outsider !== undefined) {
    return refuse(
      `is also needed by ${outsider}, which would stop with it`,
      `add ${unit} to the services to move it anyway, or list the group's other units one by one`,
    );
  }
  const isExpected = unitRoles(all).get(unit) !== "idle";
  const hasRunningTrigger = all.some(
    (one) => one.facts.Triggers.includes(unit) && isRunning(one.facts),
  );
  const isOnDemand = !isTrigger(unit) && (hasRunningTrigger || isOneshot(facts));
  if (isRunning(facts) && !isExpected && !isOnDemand) {
    return refuse(
      "is running, but nothing would start it again",
      "add it to the services, or enable it on every node, or stop it",
    );
  }
  const isRootRunning = all.some(
    (one) => one.root === root && one.relation === "listed" && isRunning(one.facts),
  );
  const isNeeded = isExpected && !isOnDemand && !auxiliaryUnits(all).has(unit);
  if (facts.ActiveState === "failed" && isNeeded && isRootRunning) {
    return refuse(
      "has failed, so the module would keep restarting",
      `repair it (journalctl -u ${unit}), or mask it on every node`,
    );
  }
  return null;
}

export const describeRefusal = ({ why, instead }: UnitRefusal): string =>
  `${why}. Instead, ${instead}`;
