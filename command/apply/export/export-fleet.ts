/** `mirrorfarm export`: writes a fleet file whose `apply` changes nothing. */
import { hash } from "node:crypto";
import { dirname, join, relative } from "node:path";
import { Document, visit } from "yaml";
import {
  EVERY_CLUSTER,
  type Grants,
  roleIn,
  strongestRole,
} from "#model/contract/access/grants.ts";
import { accessApi } from "#model/contract/routes/access.ts";
import { fleetChannelApi } from "#model/contract/routes/alert.ts";
import { sessionApi } from "#model/contract/routes/session.ts";
import { withoutValues } from "#model/module-file/shared-files.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { NEW_FILE, writeSafely } from "../../../node-agent/cluster/operator-files.ts";
import type { Api } from "../../shared/api.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { Session } from "../../shared/session.ts";
import { baseOf } from "../file/base.ts";
import { ownValue } from "../plan/change.ts";
import { listUsers } from "../plan/roles.ts";
import { counted } from "../plan-text.ts";
import {
  describeChannels,
  describeCluster,
  type ExportedModule,
  mappingOf,
} from "./describe-cluster.ts";
import { type ReadModule, readClusters } from "./read-clusters.ts";
import { type Mapping, splitShared } from "./shared-defaults.ts";

/** A module's files and values, and a script driver's settings, may hold passwords. */
const PRIVATE = 0o600;

export interface ExportOptions {
  readonly output?: string;
  readonly modules?: string;
}

type Holders = Readonly<Record<"users" | "groups", readonly (readonly [string, Grants])[]>>;

async function readHolders(api: Api): Promise<Holders> {
  const local = (await listUsers(api)).filter(({ kind }) => kind === "local");
  const { provider } = await api.call(accessApi.getProvider);
  return {
    users: local.map(({ name, grants }) => [name, grants]),
    groups: Object.entries(provider?.groups ?? {}),
  };
}

function rolesIn(holders: Holders, clusterId: string): Mapping {
  const roles = (kind: keyof Holders): Mapping | undefined =>
    mappingOf(
      holders[kind]
        .map(([name, grants]) => [name, ownValue(grants, clusterId)] as const)
        .filter(([, role]) => role !== undefined),
    );
  return { users: roles("users"), groups: roles("groups") };
}

async function save(path: string, content: string | Uint8Array, flags?: number): Promise<void> {
  const options = { mode: PRIVATE, mkdir: 0o777, ...(flags === undefined ? {} : { flags }) };
  await writeSafely(path, content, options).catch((cause: NodeJS.ErrnoException) => {
    const reason = cause.code === "EEXIST" ? "it already exists" : cause.message;
    throw new CliError(EXIT.failed, `cannot write ${path}: ${reason}`, "choose another path");
  });
}

/** Saves each distinct module once, under a name that its content decides. */
function moduleSaver({ output = "-", modules: folder }: ExportOptions) {
  const saved = new Set<string>();
  return async (module: ReadModule): Promise<ExportedModule> => {
    if (folder === undefined || module.template !== undefined)
      return { ...module, file: undefined };
    const archive = await writeModuleArchive(withoutValues(module.files));
    const path = join(folder, `${module.view.id}-${hash("sha256", archive).slice(0, 12)}.safe`);
    if (!saved.has(path)) {
      saved.add(path);
      await save(path, archive);
    }
    return { ...module, file: relative(dirname(output), path).replaceAll("\\", "/") };
  };
}

function yamlOf(fleet: Mapping): string {
  // Tools that read YAML 1.1 would take an unquoted `on` for true.
  const document = new Document(fleet, { compat: "yaml-1.1", aliasDuplicateObjects: false });
  visit(document, {
    Seq(_key, list) {
      list.flow = true;
    },
    Map(_key, map) {
      if (map.get("stored") === true || /^v1:/.test(`${map.get("settings")}`)) map.flow = true;
    },
  });
  document.commentBefore = [
    " A file for mirrorfarm apply. { stored: true } keeps a secret that the control plane has.",
    " The keys and credentials of backups are kept too, and are not listed.",
    " With base, at the end, apply undoes no later change. Delete it to maintain this file by hand.",
  ].join("\n");
  return document.toString({ lineWidth: 0 });
}

const withoutUndefined = (mapping: Mapping): Mapping => JSON.parse(JSON.stringify(mapping));

export async function exportFleet(session: Session, options: ExportOptions): Promise<void> {
  const { terminal, cluster: selected } = session;
  const api = session.api();
  const { grants, storeId } = await api.call(sessionApi.me);
  const isGlobalAdmin = roleIn(grants, null) === "admin";
  const denied = new CliError(EXIT.notAllowed, "permission denied: export requires the role admin");
  if (!isGlobalAdmin && strongestRole(grants) !== "admin") throw denied;
  const holders = isGlobalAdmin ? await readHolders(api) : { users: [], groups: [] };
  const saveModule = moduleSaver(options);
  const { clusters, withheld } = await readClusters(session, async (read) => {
    const modules: ExportedModule[] = [];
    for (const module of read.modules) modules.push(await saveModule(module));
    const described = describeCluster(read.live, modules, read.alerts);
    const settings = withoutUndefined({ ...described, ...rolesIn(holders, read.live.clusterId) });
    const versions = modules.map(({ view }) => view.configuration);
    return { settings, base: baseOf(settings, isGlobalAdmin, versions) };
  });
  const ids = clusters.map(([id]) => id);
  if (selected !== null && !ids.includes(selected)) {
    const isAdmin = roleIn(grants, selected) === "admin";
    throw isAdmin ? new CliError(EXIT.notFound, `cluster ${selected} not found`) : denied;
  }
  if (ids.length === 0 && !isGlobalAdmin) throw denied;
  if (withheld > 0)
    terminal.err(`left out ${counted(withheld, "cluster")} in which you are not an admin`);
  const { shared, own } = splitShared(clusters.map(([, { settings }]) => settings));
  const { channels } =
    selected === null && isGlobalAdmin
      ? await api.call(fleetChannelApi.listChannels)
      : { channels: [] };
  const top = withoutUndefined({
    channels: describeChannels(channels),
    ...(selected === null ? rolesIn(holders, EVERY_CLUSTER) : {}),
  });
  const fleet = withoutUndefined({
    defaults: mappingOf(Object.entries(shared)),
    clusters: Object.fromEntries(ids.map((id, index) => [id, own[index]])),
    ...top,
    base: {
      controlPlane: storeId,
      fleet: selected === null && isGlobalAdmin ? baseOf(top, true) : undefined,
      clusters: Object.fromEntries(clusters.map(([id, { base }]) => [id, base])),
    },
  });
  const text = session.json ? `${JSON.stringify(fleet)}\n` : yamlOf(fleet);
  if (options.output === undefined) return terminal.out(text.trimEnd());
  await save(options.output, text, NEW_FILE);
  terminal.err(`wrote ${counted(ids.length, "cluster")} to ${options.output}`);
}
