import { roleIn } from "#model/contract/access/grants.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { hasMachineRuntime } from "#model/machine/machine-status.ts";
import { formerAddressLoss } from "#model/machine/standalone/standalone-unit.ts";
import { type UninstalledMachine, uninstalledMachine } from "#model/machine/standalone/way-out.ts";
import { hostNameLoss } from "#model/module/host-name-loss.ts";
import { runningSecondary, SECONDARY_STOP_MS_MAX } from "#model/module/uninstall.ts";
import type { LoadedModule } from "#model/module-file/load-module.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { retiredPath } from "#model/states/retirement.ts";
import { wayOutNote } from "../machine/way-out.ts";
import type { Api } from "../shared/api.ts";
import { followOperation } from "../shared/follow-operation.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";

const POLL_MS = 300;
/** Longer than a node allows for the stop and for `deconfig`. */
const WAIT_MS_MAX = 240_000;

/**
 * Returns when every reachable node has released the application's units and directories.
 * Only the removal itself can fail the command: once it is recorded, the nodes will follow.
 */
export async function removeModule(
  session: Session,
  view: ModuleView,
  { leavesUnit }: { readonly leavesUnit: boolean },
): Promise<void> {
  const { terminal } = session;
  const warn = (cause: unknown): void => {
    if (terminal.signal.aborted) throw cause;
    terminal.err(`warning: ${describeError(cause)}`);
  };
  const hasUnits = view.witness?.primary != null && (await mayHaveUnits(session, view.id));
  await stopSecondary(session, view).catch(warn);
  const isMachine = uninstalledMachine(view, null) !== null;
  const expectsUnit = isMachine && leavesUnit && (await mayLeaveUnit(session, view.id));
  const lastSeq = expectsUnit ? (await session.api().snapshot()).lastSeq : null;
  const values = expectsUnit ? await statedValues(session.api(), view) : null;
  const query = leavesUnit ? {} : ({ leaveUnit: "false" } as const);
  await session.api().call(moduleApi.remove, { m: view.id, query });
  await waitForNodes(session, view.id).catch(warn);
  const primary = view.witness?.primary;
  if (primary == null) return;
  terminal.err(`${primary} was the last primary: use its copy of the data`);
  const machine = uninstalledMachine(view, lastSeq, values);
  if (machine !== null) {
    if (leavesUnit) await wayOutNote(session, machine).then((note) => terminal.err(note), warn);
    return;
  }
  for (const { nodeId } of view.nodes)
    if (hasUnits && nodeId !== primary) terminal.err(retiredNote(view.id, nodeId));
}

async function mayLeaveUnit(session: Session, id: string): Promise<boolean> {
  const module = await readModule(session.api(), id);
  return module === null || hasMachineRuntime(module.config);
}

/** Null for a module that cannot be read, which must still be removable. */
function statedValues(api: Api, view: ModuleView): Promise<UninstalledMachine["values"]> {
  const version = view.versions?.active ?? view.configuration.version;
  return api.call(moduleApi.source, { m: view.id, query: { version } }).then(
    ({ values }) => values,
    () => null,
  );
}

export const retiredNote = (moduleId: string, nodeId: string): string =>
  `The copy on ${nodeId} is retired, so its units will not start. To use it anyway, run there: rm -f ${retiredPath(moduleId)}`;

/** False if the module names no unit or container that a retirement could block. */
export async function mayHaveUnits(session: Session, id: string): Promise<boolean> {
  const module = await readModule(session.api(), id);
  if (module === null || module.config.errd?.procs.some(({ isService }) => isService)) return true;
  return module.files.some(
    ({ path, bytes }) =>
      path.startsWith("bin/") &&
      /\b(systemctl|podman|service +\S+ +(re)?start)\b/.test(new TextDecoder().decode(bytes)),
  );
}

export async function warnOfHostName(session: Session, view: ModuleView): Promise<void> {
  if (view.witness?.primary == null) return;
  const name = (await readModule(session.api(), view.id))?.config.vhost?.hostnames[0]?.name;
  const loss = hostNameLoss(view, name ?? "");
  if (loss !== null) session.terminal.err(`warning: without ${view.id}, ${loss}`);
}

export async function warnOfFormerAddress(session: Session, view: ModuleView): Promise<void> {
  const primary = view.witness?.primary;
  if (primary == null || !view.nodes.some(({ report }) => report?.machine)) return;
  const module = await readModule(session.api(), view.id);
  const address = module?.config.user?.vars.find(({ name }) => name === "ADDRESS")?.value;
  if (!address) return;
  const { nodes } = (await session.api().snapshot()).cluster.settings;
  const loss = formerAddressLoss(view.id, address, primary, nodes);
  if (loss !== null) session.terminal.err(`warning: ${loss}`);
}

/** Never rejects, because a module that cannot be read must still be removable. */
async function readModule(api: Api, id: string): Promise<LoadedModule | null> {
  const { loadModule } = await import("#model/module-file/load-module.ts");
  const loaded = await api
    .download(id)
    .then(loadModule)
    .catch(() => null);
  return loaded?.ok ? loaded.value : null;
}

async function stopSecondary(session: Session, view: ModuleView): Promise<void> {
  const api = session.api();
  const node = runningSecondary(view);
  if (node === undefined || !(await isAdmin(api))) return;
  const stop = await api.command(view.id, { kind: "stop", node });
  await followOperation(api, stop, session.terminal, SECONDARY_STOP_MS_MAX);
}

async function waitForNodes(session: Session, id: string): Promise<void> {
  const { terminal } = session;
  const deadlineMs = terminal.nowMs() + WAIT_MS_MAX;
  for (;;) {
    const { nodes } = await session.api().snapshot();
    const remaining = nodes.filter(({ modules }) => modules?.includes(id));
    const busy = remaining.find(({ silent }) => !silent);
    if (busy === undefined) {
      for (const node of remaining)
        terminal.err(`${node.id} is unreachable, and will uninstall ${id} when it is back`);
      return;
    }
    if (terminal.nowMs() >= deadlineMs)
      throw new Error(`${busy.id} is still uninstalling ${id}: see mirrorfarm events`);
    await pause(POLL_MS, terminal.signal);
  }
}

/** The operator role may stop the secondary but not remove the module, so check for admin first. */
async function isAdmin(api: Api): Promise<boolean> {
  const { grants } = await api.call(sessionApi.me);
  return roleIn(grants, await api.cluster()) === "admin";
}
