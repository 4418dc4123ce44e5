/** Everything that must succeed before the agent opens a module. */

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { readSettings } from "../../cluster/configuration/settings.ts";
import { migrateState } from "../../cluster/configuration/state-format.ts";
import { ControlPlaneClient } from "../../cluster/control-plane/client.ts";
import { SecondRegionFile } from "../../cluster/control-plane/second-region-file.ts";
import { rememberServersIn } from "../../cluster/control-plane/verifying-agent.ts";
import { readMachineId } from "../../cluster/enrolment/host-record.ts";
import { loadIdentity, type NodeIdentity } from "../../cluster/identity/identity-store.ts";
import { KnownKeys } from "../../cluster/peer/known-keys.ts";
import { awaitStart } from "../../guard/preload.ts";
import { agentHost, bootMs } from "../../platform/agent-host.ts";
import { host } from "../../platform/host.ts";
import { hostNames } from "../../platform/host-names.ts";
import { claimNodeIdentity } from "../shared-host-watch.ts";
import { writeScriptFiles } from "./module-ports.ts";
import { BOOT_ID, clock, die, log, type Runtime, serverClock, VERSION } from "./runtime.ts";

/** The descriptor of the socket that the guard passes on; null without a guard. */
function guardDescriptor(): number | null {
  const text = process.env["MIRRORFARM_GUARD_DESCRIPTOR"];
  delete process.env["MIRRORFARM_GUARD_DESCRIPTOR"];
  return text === undefined ? null : Number(text);
}

/** The guard does not restart an agent that exits with this status. */
function refuseToStart(text: string): never {
  process.stderr.write(`${text}\n`);
  process.exit(2);
}

/** Locks and migrates the state directory, and returns the identity in it. */
async function openState(stateDirectory: string): Promise<NodeIdentity> {
  host.makePrivateDirectory(stateDirectory);
  const locked = await agentHost.lockState(stateDirectory, log);
  if (!locked.ok) die(locked.error);
  const migrated = migrateState(stateDirectory);
  if (!migrated.ok) refuseToStart(migrated.error);
  const identity = await loadIdentity(stateDirectory);
  if (!identity.ok) {
    const { error } = identity;
    const text =
      error.kind === "notEnrolled"
        ? `${stateDirectory} has not joined a cluster: run mirrorfarm join --token … first`
        : `${stateDirectory}: ${error.detail}`;
    refuseToStart(text);
  }
  return identity.value;
}

/** `watchIdentity` keeps checking that no other machine runs as this node. */
export async function openRuntime() {
  const settings = readSettings(process.argv.slice(2));
  if (!settings.ok) refuseToStart(settings.error);
  const guard = guardDescriptor();
  if (settings.value.isPreloaded && (guard === null || !awaitStart(guard)))
    refuseToStart("--preload needs a running guard");
  const { stateDirectory } = settings.value;
  const identity = await openState(stateDirectory);
  const publicFiles = writeScriptFiles(stateDirectory);
  const instanceId = randomBytes(8).toString("hex");
  const machineId = settings.value.machineId ?? readMachineId();
  rememberServersIn(join(stateDirectory, "known-servers.json"));
  hostNames.rememberIn(join(stateDirectory, "known-addresses.json"));
  const client = new ControlPlaneClient(identity, {
    nowMs: clock.unixMs,
    bootMs: clock.bootMs,
    random: Math.random,
    secondRegionFile: new SecondRegionFile(stateDirectory),
  });
  const watchIdentity = await claimNodeIdentity({
    stateDirectory,
    identity,
    client,
    version: VERSION,
    log,
    run: { instanceId, bootId: BOOT_ID, startedBootMs: bootMs(), machineId },
    nowUnixMs: clock.unixMs,
  });
  const runtime: Runtime = {
    settings: settings.value,
    identity,
    client,
    instanceId,
    knownKeys: new KnownKeys(serverClock(client), join(stateDirectory, "known-keys.json")),
    guard,
    publicFiles,
    stopping: new AbortController(),
    renewals: new AbortController(),
    onRenewed: new Set(),
    onAddressChanged: new Set(),
  };
  return { runtime, watchIdentity };
}
