import type { PlannedAccount, ProtectionPlan } from "../../contract/protect/protect.ts";
import {
  listLine,
  type PlanLine,
  type PlanText,
  type Sections,
  syncModeOf,
} from "../../protect/plan-lines.ts";
import { SYNC_MODE_TEXTS, SYNC_MODES } from "../../replication/sync-modes.ts";
import { bytesText } from "../../shared/quantity-text.ts";
import { uncheckedUnits } from "./known-units.ts";

export const unitsText = (plan: ProtectionPlan): PlanText => ({
  sections: () => unitSections(plan),
  consequences: () => unitConsequences(plan),
});

const REACH = { all: "all addresses", loopback: "loopback only", node: "this node's address only" };

const joined = (...parts: readonly (string | false)[]): string =>
  parts.filter((part) => part !== false).join(", ");

function accountLine(account: PlannedAccount, standby: string): PlanLine {
  const { kind, name, id, action, standbyId, displaces, user, evidence } = account;
  const actions = {
    none: `same on ${standby}`,
    create: `create on ${standby}`,
    renumber: `change from ${standbyId} on ${standby}`,
  };
  const groups = user?.groups ?? [];
  const detail = joined(
    actions[action],
    displaces !== null && `after moving ${displaces} to a free ${kind}`,
    groups.length > 0 && `member of ${groups.join(" and ")}`,
  );
  return { subject: `${kind === "uid" ? "user" : "group"} ${name} (${id})`, detail, evidence };
}

function identityLines({ hostname, sourceAddress }: ProtectionPlan): PlanLine[] {
  const source = sourceAddress.isVirtual ? "the virtual IP" : "each node's own";
  return [
    { ...hostname, subject: "host name", detail: hostname.value ?? "each node's own" },
    { ...sourceAddress, subject: "source address", detail: source },
  ];
}

function replicationLines(plan: ProtectionPlan): PlanLine[] {
  if (plan.replication === undefined) return [];
  const { roundTripMs } = plan.replication;
  const detail = roundTripMs === null ? "not measured yet" : `${roundTripMs.toFixed(1)} ms`;
  const modes = SYNC_MODES.map((mode) => ({
    subject: `${mode}${mode === syncModeOf(plan) ? " (selected)" : ""}`,
    detail: `${mode === "disk" ? "recommended: " : ""}${SYNC_MODE_TEXTS[mode]}`,
  }));
  return [{ subject: "round trip", detail }, ...modes].map((line) => ({ ...line, evidence: [] }));
}

const PATH_ACTIONS = { directory: "create", empty: "create", tree: "copy" };

function provisionLines({ provision }: ProtectionPlan): PlanLine[] {
  if (provision === undefined) return [];
  const { packages, paths, images } = provision;
  const line = (subject: string, detail: string): PlanLine => ({ subject, detail, evidence: [] });
  const others = packages.filter(({ role }) => role !== "pinned").map(({ name }) => name);
  return [
    ...packages
      .filter(({ role }) => role === "pinned")
      .map(({ name, version }) => line(name, `install ${version}`)),
    ...(others.length > 0 ? [line("libraries and tools", `install ${others.join(", ")}`)] : []),
    ...paths.map(({ path, kind, isReplaced }) =>
      line(path, isReplaced ? "replace if it differs" : PATH_ACTIONS[kind]),
    ),
    ...images.map((image) => line(image, "copy the image")),
  ];
}

function unitSections(plan: ProtectionPlan): Sections {
  const { standby } = plan;
  return {
    Units: [
      ...plan.units.map(({ unit, isRunning, evidence }) => ({
        subject: unit,
        detail: isRunning ? "running" : "not running",
        evidence,
      })),
      ...listLine("no configuration check", uncheckedUnits(plan)),
    ],
    Replicated: plan.paths.map(({ path, role, bytes, evidence }) => ({
      subject: path,
      detail: `${role}, ${bytesText(bytes)}`,
      evidence,
    })),
    "Not replicated": plan.omitted.map(({ path, reason, evidence }) => ({
      subject: path,
      detail: reason,
      evidence,
    })),
    "Replication mode": replicationLines(plan),
    Ports: plan.ports.map(({ protocol, port, reach, isChecked, evidence }) => ({
      subject: `${protocol.toUpperCase()} ${port}`,
      detail: joined(REACH[reach], isChecked && "checked"),
      evidence,
    })),
    Accounts: plan.accounts.map((account) => accountLine(account, standby)),
    Identity: identityLines(plan),
    [`Added to ${standby}`]: provisionLines(plan),
    "Other differences between the nodes": (plan.provision?.differences ?? []).flatMap(
      ({ group, count, names }) => listLine(`${group} (${count})`, names),
    ),
    Packages: plan.packages
      .filter(({ standbyVersion }) => standbyVersion !== null || plan.provision === undefined)
      .filter(({ name }) => !plan.provision?.packages.some((one) => one.name === name))
      .map(({ name, version, standbyVersion }) => ({
        subject: `${name} ${version}`,
        detail: `${standbyVersion === version ? "same" : (standbyVersion ?? "missing")} on ${standby}`,
        evidence: [],
      })),
  };
}

function unitConsequences(plan: ProtectionPlan): string[] {
  const { primary, standby } = plan;
  const stopped = plan.units.filter((unit) => unit.isRunningOnStandby).map(({ unit }) => unit);
  const changesIds = plan.accounts.some(
    ({ action, displaces }) => action === "renumber" || displaces !== null,
  );
  return [
    `The application restarts once on ${primary}, and keeps the data of ${primary}.`,
    stopped.length > 0 && `On ${standby}, this stops ${stopped.join(", ")}.`,
    plan.paths.some((path) => path.replacesData) &&
      `The files of ${standby} in the replicated paths are replaced. Those that differ are set aside.`,
    plan.provision !== undefined &&
      `${standby} gets the application's programs, units and passwords from ${primary}. Its own versions are set aside.`,
    (plan.provision?.jobCount ?? 0) > 0 &&
      `The application's cron jobs (${plan.provision?.jobCount}) then run only on the node that serves.`,
    changesIds &&
      `On ${standby}, a changed id also changes the account's files, and restarts the services that use it.`,
  ].filter((line) => line !== false);
}
