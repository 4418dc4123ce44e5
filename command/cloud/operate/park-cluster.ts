/** `cluster stop` and `cluster start`. */
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import { confirmDanger } from "../../shared/confirm.ts";
import { followOperation } from "../../shared/follow-operation.ts";
import type { Session } from "../../shared/session.ts";
import type { StartOptions, StopOptions } from "../options.ts";
import { DEFAULT_TIMEOUT_MS } from "../register-cluster.ts";
import { waitForProtected, waitWhile } from "../wait-while.ts";
import { openCluster, openProject } from "./open-cluster.ts";
import { saveProjectCopy } from "./project-copy.ts";
import { awaitEarlierUpdate } from "./roll-vms.ts";

async function run(session: Session, id: string, request: CommandRequest, timeout: number) {
  const api = session.api();
  await followOperation(api, await api.command(id, request), session.terminal, timeout);
}

export async function stopCluster(
  parent: Session,
  name: string,
  options: StopOptions,
): Promise<void> {
  const { yes = false, confirm = null, timeout = DEFAULT_TIMEOUT_MS } = options;
  using project = await openProject(parent, name, options);
  const { session } = project;
  await awaitEarlierUpdate(session);
  const { provider, registration, snapshot } = await openCluster(project);
  const consequence = `This stops all applications and VMs of ${name}. Its data stays.`;
  await confirmDanger(parent.terminal, name, [consequence], { yes, confirm });
  const reachable = snapshot.modules
    .filter(({ nodes }) => nodes.some(({ silent }) => !silent))
    // A farm goes first, because it may use a mirror.
    .toSorted((a, b) => a.configuration.mode.localeCompare(b.configuration.mode));
  const running = reachable
    .filter(({ nodes }) => nodes.some(({ silent, report }) => !silent && report?.state !== "STOP"))
    .map(({ id }) => id);
  const { parked } = project.progress;
  project.saveProgress({ parked: [...new Set([...(parked ?? []), ...running])] });
  await saveProjectCopy(parent, name, project.directory);
  // Only a recorded stop keeps a silent module from raising the `unknown` alert.
  for (const { id } of reachable) {
    // Just after an earlier stop, the VMs are off but do not count as silent yet.
    if (parked === undefined || running.includes(id))
      await run(session, id, { kind: "stop" }, timeout);
  }
  const nodes = registration.nodes.map(({ id }) => id);
  await provider.setPower(nodes, false);
  parent.terminal.out(
    parent.json
      ? JSON.stringify({ stopped: name })
      : `${name} is stopped. Its disks, load balancer, NAT and backups are still billed.`,
  );
}

export async function startCluster(
  parent: Session,
  name: string,
  options: StartOptions,
): Promise<void> {
  const { timeout = DEFAULT_TIMEOUT_MS } = options;
  using project = await openProject(parent, name, options);
  const { session } = project;
  const api = session.api();
  const { provider, registration, snapshot } = await openCluster(project);
  const nodes = registration.nodes.map(({ id }) => id);
  await provider.setPower(nodes, true);
  await waitWhile(session, timeout, async () => {
    const absent = (await api.snapshot()).nodes.filter(
      ({ silent, lastReportAtMs }) => silent || (lastReportAtMs ?? 0) <= snapshot.serverTimeMs,
    );
    return absent.length === 0 ? null : `waiting for ${absent.map(({ id }) => id).join(", ")}`;
  });
  const parked = (project.progress.parked ?? [])
    .filter((id) => snapshot.modules.some((module) => module.id === id))
    .toReversed();
  for (const id of parked) {
    await run(session, id, { kind: "start", keepsVersion: true }, timeout);
    await waitForProtected(session, id, timeout);
  }
  project.saveProgress({ parked: undefined });
  await saveProjectCopy(parent, name, project.directory);
  const lines = [`${name} is running`, ...parked.map((id) => `${id} is Protected`)];
  parent.terminal.out(
    parent.json ? JSON.stringify({ started: name, modules: parked }) : lines.join("\n"),
  );
}
