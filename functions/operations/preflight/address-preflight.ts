/** Checks address settings before they are stored: their form first, then with the cloud. */
import type { AddressPreflight } from "#model/contract/cluster/address-drivers.ts";
import { addressDriverOf, type ClusterSettings } from "#model/contract/cluster/configuration.ts";
import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { checkAddressSettings, permissionsOf } from "../../addresses/drivers/cloud-drivers.ts";
import type { Call } from "../../addresses/reconciler/address-driver.ts";
import { openCall } from "../../addresses/reconciler/call.ts";
import type { DriverOf } from "../../addresses/reconciler/reconcile-target.ts";
import type { ControlPlane } from "../../state/control-plane.ts";
import { standbysOf } from "./evaluate-preflight.ts";

const CLOUD_MS_MAX = 8_000;
/** Pairs of a module and a node that are checked, all at once. */
const TARGETS_MAX = 16;

interface Deps {
  readonly cp: ControlPlane;
  readonly driverOf: DriverOf;
}
interface Target {
  readonly moduleId: string;
  readonly nodeId: string;
  readonly nodes: readonly string[];
  readonly isFarm: boolean;
}

export async function addressPreflight(
  deps: Deps,
  modules: readonly ModuleView[],
  settings: ClusterSettings,
): Promise<AddressPreflight> {
  const all = settings.nodes.map(({ id }) => id);
  const problems = checkAddressSettings(settings.addressDriver, settings.addressSettings, all);
  if (problems.length > 0) {
    return { problems: problems.slice(0, 60), findings: [], permissions: null };
  }
  // A module may be named here before it is installed.
  const targets = Object.keys(Object(settings.addressSettings?.["modules"])).flatMap((moduleId) => {
    const module = modules.find(({ id }) => id === moduleId);
    const nodes = module?.configuration.nodes ?? all;
    const standbys = module === undefined ? all : standbysOf(module).map(({ nodeId }) => nodeId);
    const isFarm = module !== undefined && module.configuration.mode !== "mirror";
    return standbys.map((nodeId) => ({ moduleId, nodeId, nodes, isFarm }));
  });
  const found = await checkTargets(deps, settings, targets.slice(0, TARGETS_MAX));
  // Hide passed checks if any failed: they would distract from the failure, or even repeat its
  // text.
  const hasFailure = found.some(({ outcome }) => outcome === "red");
  const shown = found.filter(({ outcome }) => !hasFailure || outcome !== "green");
  const findings = [...shown, ...skipped(targets.slice(TARGETS_MAX))];
  return {
    problems: [],
    findings: [
      ...new Map(
        findings.map((finding) => [`${finding.subject}\n${finding.text}`, finding]),
      ).values(),
    ],
    permissions: permissionsOf(settings),
  };
}

export async function checkTargets(
  deps: Deps,
  settings: ClusterSettings,
  targets: readonly Target[],
): Promise<readonly PreflightFinding[]> {
  const timeout = new AbortController();
  const timer = deps.cp.timers.after(CLOUD_MS_MAX, () => timeout.abort());
  const call = openCall(deps.cp.timers, timeout.signal);
  const found = await Promise.all(
    targets.map((target) => check(deps, settings, target, call)),
  ).finally(() => timer.cancel());
  return found.flat();
}

async function check(
  { driverOf }: Deps,
  settings: ClusterSettings,
  { moduleId, nodeId, nodes, isFarm }: Target,
  call: Call,
): Promise<readonly PreflightFinding[]> {
  const driver = await driverOf(settings, moduleId);
  if (driver?.preflight === undefined || isFarm) {
    const kind = addressDriverOf(settings, moduleId).driver;
    const text = `the ${kind} driver has no preflight${isFarm ? " for farms" : ""}`;
    const remedy = "run mirrorfarm doctor after saving";
    return [{ subject: moduleId, outcome: "unknown", text, remedy }];
  }
  const addresses = settings.nodes.find(({ id }) => id === nodeId)?.addresses ?? {};
  const desired = {
    moduleId,
    nodeId,
    nodes,
    clusterId: settings.id,
    epoch: 0,
    nodeAddress: Object.values(addresses)[0] ?? null,
  };
  return (await driver.preflight(desired, call)).map((finding) => ({
    ...finding,
    subject: `${moduleId}: ${finding.subject}`.slice(0, 200),
  }));
}

const skipped = (targets: readonly Target[]): PreflightFinding[] =>
  targets.map(({ moduleId }) => ({
    subject: moduleId,
    outcome: "unknown",
    text: `not checked on every node: the limit is ${TARGETS_MAX} checks`,
    remedy: "run mirrorfarm doctor after saving",
  }));
