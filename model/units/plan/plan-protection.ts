/** Turns the evidence of both nodes into a protection plan. */

import type { Inspection, Survey } from "../../contract/protect/inspection.ts";
import type { PlanRequest, ProtectionPlan } from "../../contract/protect/protect.ts";
import {
  byImpact,
  type Finding,
  finding,
  listText,
  type NodePair,
} from "../../protect/findings.ts";
import type { InstalledModule } from "../../protect/installed-module.ts";
import { checkDocker, isEngineOnly } from "./check-docker.ts";
import { checkStandbyJobs } from "./check-jobs.ts";
import { checkDisks, checkSelection } from "./check-paths.ts";
import { checkBootContainers, checkPackages, checkUnits } from "./check-software.ts";
import { type Choice, GENERIC_TEMPLATE, mountedFiles, overlap } from "./choose-template.ts";
import { DATABASE_UNIT, OTHER_KNOWN_UNIT, withoutSuffix } from "./known-units.ts";
import { mentions } from "./named-paths.ts";
import { planAccounts } from "./plan-accounts.ts";
import { checkStandbyPorts, type PortPlan, planPorts } from "./plan-ports.ts";
import { checkDifferences, planProvision } from "./plan-provision.ts";

export type PlanInput = {
  readonly request: PlanRequest;
  readonly nodes: NodePair;
  readonly inspection: Inspection;
  readonly choice: Choice;
  readonly surveys: { readonly primary: Survey; readonly standby: Survey };
  readonly modules: readonly InstalledModule[];
  /** The virtual IP is a cloud's secondary address, which lacks the node's public address. */
  readonly isCloudAddress: boolean;
};

const SOURCE_NEEDS_NAT = finding(
  "source-needs-nat",
  "outgoing connections will leave from the virtual IP, which cannot use the node's public address",
);

/** `openvpn-server@office.service` becomes `openvpn-server-office`. */
export const moduleNameOf = ({ name, units: [first = ""] }: PlanRequest): string =>
  name ??
  (first
    .replace(/\.(?:service|socket|target|timer|path)$/u, "")
    .replace(/[^A-Za-z0-9_]+/gu, "-")
    .replace(/^[-_]+|-+$/gu, "")
    .slice(0, 63) ||
    "app");

const isEnabled = ({ units }: Survey, unit: string): boolean =>
  units.some((one) => one.unit === unit && one.isEnabled === true);

/** Each node reads its own enabled state, so the standby would never start such a related unit. */
function listUnitsEnabledOnPrimary({ inspection, choice, surveys, nodes }: PlanInput): Inspection {
  const units = inspection.units.map((member): Inspection["units"][number] => {
    const { unit, relation, reason, isRunning } = member;
    // A unit that the standby receives is enabled there as on the primary.
    const isNew = surveys.standby.units.every((one) => one.unit !== unit);
    const differs = !isNew && isEnabled(surveys.primary, unit) && !isEnabled(surveys.standby, unit);
    return choice.ready === null && relation === "related" && isRunning && differs
      ? { ...member, relation: "companion", reason: `${reason}; enabled only on ${nodes.primary}` }
      : member;
  });
  return { ...inspection, units };
}

export function planProtection(given: PlanInput): ProtectionPlan {
  const input = { ...given, inspection: listUnitsEnabledOnPrimary(given) };
  const { request, nodes, inspection, choice, surveys } = input;
  const ports = planPorts(inspection, request.vip, nodes, isEngineOnly(inspection));
  const accounts = planAccounts(
    inspection,
    surveys,
    nodes,
    input.modules.flatMap(({ units }) => units),
  );
  const hostname = planHostname(input);
  const sourceAddress = planSourceAddress(input, ports);
  const scope = {
    replicated: choice.paths.map(({ path }) => path),
    ignored: request.exclude ?? [],
  };
  const provision = planProvision(inspection, surveys, scope);
  const findings = [
    ...checkModules(input),
    ...checkVirtualIp(input),
    ...checkPackages(inspection, surveys.standby, nodes),
    ...checkUnits(inspection, nodes),
    ...checkStandbyJobs(surveys, nodes, scope.ignored),
    ...checkBootContainers(surveys, nodes),
    ...checkSelection(choice, inspection, request, nodes),
    ...checkDisks(surveys, nodes, inspection.docker?.stores),
    ...checkDocker(inspection, surveys.standby, nodes),
    ...ports.findings.filter(({ code }) => code !== "loopback-only" || !choice.setsListenAddress),
    ...checkStandbyPorts(inspection, surveys.standby, nodes.standby),
    ...accounts.findings,
    ...checkDifferences(provision),
    ...(hostname.value === null ? [] : checkSandboxes(input)),
    ...(sourceAddress.isVirtual && input.isCloudAddress ? [SOURCE_NEEDS_NAT] : []),
    ...inspection.gaps.map((gap) => finding("evidence-missing", gap)),
  ];
  const values =
    choice.ready?.values ?? genericValues(input, ports, hostname.value, sourceAddress.isVirtual);
  // A module lists paths with commas, and expands %NAME%.
  const ignored = (request.exclude ?? []).filter((path) => !/,|%.*%/u.test(path));
  return {
    name: moduleNameOf(request),
    ...nodes,
    // `NAME@*.service` is a pattern, and its running instances are listed by name.
    units: inspection.units
      .filter(({ unit }) => !unit.includes("*"))
      .map(({ unit, relation, reason, isRunning, isAuxiliary }) => ({
        unit,
        isRequested: relation !== "related",
        isRunning,
        isRunningOnStandby: surveys.standby.units.some(
          (other) => other.unit === unit && other.isRunning,
        ),
        evidence: isAuxiliary ? [reason, "auxiliary"] : [reason],
      })),
    paths: choice.paths.map(({ sources: _, ...selected }) => {
      const on = ({ paths }: Survey) => paths.find(({ path }) => path === selected.path);
      return {
        ...selected,
        bytes: on(surveys.primary)?.bytes ?? 0,
        replacesData: on(surveys.standby)?.hasContent ?? false,
      };
    }),
    omitted: choice.omitted,
    ports: ports.ports,
    accounts: accounts.accounts,
    packages: inspection.packages
      .filter(({ name, role }) => role === "main" || surveys.standby.packages[name] === undefined)
      .map(({ name, version }) => ({
        name,
        version,
        standbyVersion: surveys.standby.packages[name] ?? null,
      })),
    ...(provision && { provision }),
    hostname,
    sourceAddress,
    ...byImpact(findings),
    template: choice.ready?.template ?? GENERIC_TEMPLATE,
    values: {
      ...(request.vip === undefined ? {} : { vip: request.vip }),
      ...values,
      ...(request.sync && { sync: request.sync }),
      ...(provision && { standby_sync: "on" }),
      ...(ignored.length === 0 ? {} : { ignore: ignored.join() }),
    },
  };
}

function genericValues(
  { request, inspection, choice, surveys }: PlanInput,
  { ports, servicePorts }: PortPlan,
  hostname: string | null,
  isSourceVirtual: boolean,
): Record<string, string> {
  const checked = ports.filter(({ isChecked }) => isChecked).map(({ port }) => port);
  const services = inspection.units.filter(({ relation }) => relation !== "related");
  // A boot starts enabled units side by side, and a slow one must not delay the others.
  const isParallel =
    services.length > 1 && services.every(({ unit }) => isEnabled(surveys.primary, unit));
  const has = (pattern: RegExp): boolean =>
    !request.generic && inspection.units.some(({ unit }) => pattern.test(withoutSuffix(unit)));
  const values = {
    services: services.map(({ unit }) => withoutSuffix(unit)).join(),
    auxiliary: services
      .filter(({ isAuxiliary }) => isAuxiliary)
      .map(({ unit }) => withoutSuffix(unit))
      .join(),
    parallel_start: isParallel ? "on" : "",
    known_parts: has(DATABASE_UNIT) || has(OTHER_KNOWN_UNIT) ? "on" : "",
    start_timeout: has(DATABASE_UNIT) ? "30m" : "",
    watch_containers: isEngineOnly(inspection) ? "off" : "",
    directories: choice.paths.map(({ path }) => path).join(),
    mounted_files: mountedFiles(choice, inspection).join(),
    ports: checked.join(),
    service_ports: servicePorts.join() === checked.join() ? "" : servicePorts.join(),
    hostname: hostname ?? "",
    source_address: isSourceVirtual ? "on" : "",
    login_users: inspection.servesLoginUsers ? "on" : "",
  };
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== ""));
}

/** No inspection can prove that an application ignores its host name, so the name always moves. */
function planHostname({ inspection, choice, nodes }: PlanInput): ProtectionPlan["hostname"] {
  if (choice.ready !== null) {
    return {
      value: null,
      evidence: [`the ${choice.ready.template} template does not depend on it`],
    };
  }
  const { hostname, sightings } = inspection;
  const path = sightings.find((seen) => mentions(seen.path, hostname))?.path;
  const files = inspection.mentions.filter(({ text }) => text === hostname).map(({ by }) => by);
  const evidence = [
    `the host name of ${nodes.primary}, under which the application wrote its data`,
    ...(path === undefined ? [] : [`part of ${path}`]),
    ...(files.length === 0 ? [] : [`occurs in ${listText(files)}`]),
  ];
  return { value: hostname, evidence };
}

function checkSandboxes({ surveys, nodes }: PlanInput): Finding[] {
  return (["primary", "standby"] as const).flatMap((role) =>
    surveys[role].units.flatMap(({ unit, weakenedOptions = [] }) => {
      const options = listText(weakenedOptions.map((key) => `${key}=`));
      const text = `keeping the host name relaxes ${options} of ${unit} on ${nodes[role]}`;
      return weakenedOptions.length === 0
        ? []
        : [finding("sandbox-relaxed", text, { node: nodes[role] })];
    }),
  );
}

function planSourceAddress(
  { request, choice, isCloudAddress }: PlanInput,
  { ports }: PortPlan,
): ProtectionPlan["sourceAddress"] {
  if (request.vip === undefined)
    return { isVirtual: false, evidence: ["the module has no virtual IP"] };
  if (choice.ready !== null) {
    return {
      isVirtual: false,
      evidence: [`the ${choice.ready.template} template does not depend on it`],
    };
  }
  const udp = ports.filter(({ protocol, reach }) => protocol === "udp" && reach === "all");
  if (isCloudAddress && udp.length === 0)
    return { isVirtual: false, evidence: ["the virtual IP may have no route to the internet"] };
  const replies = `clients of UDP port ${listText(udp.map(({ port }) => `${port}`))} expect replies from the address that they use`;
  const outgoing = "other servers see the same address after a failover";
  return { isVirtual: true, evidence: udp.length > 0 ? [replies, outgoing] : [outgoing] };
}

function checkVirtualIp({ surveys, nodes }: PlanInput): Finding[] {
  const role = surveys.primary.vipError === undefined ? "standby" : "primary";
  const { vipError } = surveys[role];
  if (vipError === undefined) return [];
  return [finding("vip-unusable", `${nodes[role]} cannot take the virtual IP: ${vipError}`)];
}

function checkModules({ request, inspection, choice, modules }: PlanInput): Finding[] {
  const name = moduleNameOf(request);
  return modules.flatMap(({ id, units, paths }) => {
    const controlled = inspection.units
      .map(({ unit }) => unit)
      .filter((unit) => units.includes(unit));
    if (controlled.length > 0) {
      const text = `the module ${id} already controls ${listText(controlled)}`;
      return [finding("already-protected", text, { id })];
    }
    const shared = choice.paths
      .map(({ path }) => path)
      .filter((path) => paths.some((other) => overlap(path, other)));
    return [
      ...(id === name ? [finding("name-taken", `a module named ${id} exists`)] : []),
      ...shared.map((path) =>
        finding("path-replicated", `the module ${id} already replicates all or part of ${path}`),
      ),
    ];
  });
}
