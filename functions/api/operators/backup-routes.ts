/** Backups and restores. Keys and credentials are write-only, except for a new recovery key. */

import { normalizeUrl } from "#model/backup/repository-url.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import { backupApi } from "#model/contract/routes/backup.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import {
  notEnabled,
  requestedSettings,
  saveSettings,
  settingsOf,
} from "../../operations/backups/backup-settings.ts";
import { readBackups } from "../../operations/backups/read-backups.ts";
import {
  type BackupCall,
  startBackup,
  startEnable,
} from "../../operations/jobs/kinds/backup/start-backup.ts";
import { startRestore } from "../../operations/jobs/kinds/restore/start-restore.ts";
import { changeClusterIfDifferent } from "../../state/change-cluster.ts";
import { isSameRecord } from "../../state/collection.ts";
import { type ApiDeps, clusterVersion, findCluster, findModule } from "../http/api-deps.ts";
import type { Caller } from "../http/caller.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Route, route } from "../http/route.ts";

export const backupRoutes = (deps: ApiDeps): readonly Route[] => [
  targetRoute(deps),
  removeTargetRoute(deps),
  ...comparisonRoutes(deps),
  ...settingsRoutes(deps),
  ...readingRoutes(deps),
  startRoute(deps, "backup", "Starts a backup."),
  startRoute(deps, "verify", "Starts a check that reads the whole repository."),
  restoreRoute(deps),
];

interface ModuleRequest {
  readonly params: { readonly c: string; readonly m: string };
  readonly caller: Caller;
  readonly requestId: string;
  header(name: string): string | undefined;
}

async function withCall<T>(
  deps: ApiDeps,
  { params: { c, m }, caller, header, requestId }: ModuleRequest,
  start: (call: BackupCall) => Promise<Result<T, ApiFailure>>,
): Promise<Result<T, ApiFailure>> {
  const found = await findModule(deps, c, m);
  if (!found.ok) return found;
  return start({
    cluster: found.value.cluster,
    moduleId: m,
    actor: actorOf(caller),
    key: header("idempotency-key") ?? requestId,
  });
}

const flags = (values: Readonly<Record<string, string | undefined>>): string[] =>
  Object.entries(values).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}`, value],
  );

const toggle = (name: string, isOn: boolean | undefined): string[] =>
  isOn === undefined ? [] : [isOn ? `--${name}` : `--no-${name}`];

const seconds = (ms: number | undefined): string | undefined =>
  ms === undefined ? undefined : `${ms / 1000}s`;

/** An invalid URL may contain a password. */
const loggedUrl = (url = ""): string | undefined => (normalizeUrl(url).ok ? url : undefined);

const targetRoute = (deps: ApiDeps): Route =>
  route(backupApi.setTarget, {
    summary: "Sets the URL below which modules get their repositories by default.",
    change: {
      command: ({ params, body }) =>
        line(params.c, "backup", "target", loggedUrl(body.url) ?? "URL"),
      recordVersion: clusterVersion(deps),
    },
    async handle({ params: { c }, body }) {
      const url = normalizeUrl(body.url);
      if (!url.ok) return err(invalidField("url", url.error));
      const backupTarget = { ...body, url: url.value };
      const changed = await changeClusterIfDifferent(deps.cp, c, (current) =>
        current === null
          ? err(failure("notFound", `cluster ${c} not found`))
          : ok({ ...current, backupTarget }),
      );
      return changed.ok ? ok(backupTarget) : changed;
    },
  });

const removeTargetRoute = (deps: ApiDeps): Route =>
  route(backupApi.removeTarget, {
    summary: "Removes the default URL. Enabled backups continue.",
    change: {
      command: ({ params }) =>
        line(null, "api", "DELETE", `/v1/clusters/${params.c}/backup-target`),
      recordVersion: clusterVersion(deps),
    },
    async handle({ params: { c } }) {
      const changed = await changeClusterIfDifferent(deps.cp, c, (current) => {
        if (current === null) return err(failure("notFound", `cluster ${c} not found`));
        const { backupTarget, ...rest } = current;
        return ok(rest);
      });
      return changed.ok ? ok({}) : changed;
    },
  });

const comparisonRoutes = (deps: ApiDeps): readonly Route[] => [
  route(backupApi.getTarget, {
    summary: "Returns the URL below which modules get their repositories by default.",
    async handle({ params: { c } }) {
      const cluster = await findCluster(deps, c);
      return cluster.ok ? ok({ target: cluster.value.backupTarget ?? null }) : cluster;
    },
  }),
  route(backupApi.validate, {
    summary: "Validates backup settings, and names the secrets that they change. Stores nothing.",
    change: null,
    async handle({ params: { c, m }, body }) {
      const cluster = await findCluster(deps, c);
      if (!cluster.ok) return cluster;
      const stored = settingsOf(cluster.value, m)?.repository;
      const key = body.key ?? stored?.key ?? "not generated yet";
      const settings = requestedSettings(cluster.value, m, { ...body, key }, 0);
      if (!settings.ok) return settings;
      const changedSecrets = (["key", "credentials"] as const).filter(
        (name) => !isSameRecord(stored?.[name], settings.value.repository[name]),
      );
      return ok({ changedSecrets });
    },
  }),
];

const settingsRoutes = (deps: ApiDeps): readonly Route[] => [
  route(backupApi.enable, {
    summary: "Starts a job that opens or creates the repository, and then schedules backups.",
    change: {
      command: ({ params: { c, m }, body }) => {
        const { url, everyMs, archiveEveryMs, keep, isAppendOnly, isContinuous } = body;
        return line(
          c,
          "backup",
          "enable",
          m,
          ...flags({ to: loggedUrl(url), every: seconds(everyMs), keep }),
          ...toggle("append-only", isAppendOnly),
          ...toggle("continuous", isContinuous),
          ...flags({ "archive-every": seconds(archiveEveryMs) }),
        );
      },
    },
    handle: (request) => withCall(deps, request, (call) => startEnable(deps, call, request.body)),
  }),
  route(backupApi.disable, {
    summary: "Ends the schedule and deletes the stored key and credentials. The repository stays.",
    change: {
      command: ({ params: { c, m } }) => line(c, "backup", "disable", m),
      recordVersion: clusterVersion(deps),
    },
    async handle({ params: { c, m }, caller }) {
      const saved = await saveSettings(deps.cp, c, m, null);
      if (!saved.ok) return saved;
      if (!saved.value.isChanged) return ok({});
      await deps.cp.events.emit(c, {
        kind: "configurationChanged",
        severity: "U",
        moduleId: m,
        text: `backups of ${m} disabled`,
        actor: actorOf(caller),
      });
      return ok({});
    },
  }),
];

const readingRoutes = (deps: ApiDeps): readonly Route[] => [
  route(backupApi.list, {
    summary: "Lists the complete backups in the module's repository, newest first.",
    async handle({ params: { c, m }, query, signal }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      const from = settingsOf(found.value.cluster, m)?.repository;
      if (from === undefined) return err(notEnabled(m));
      return readBackups(deps.cp, found.value.cluster, m, { ...query, from }, signal);
    },
  }),
  route(backupApi.readRepository, {
    summary:
      "Reads the backups or a module archive from any repository. The module need not exist.",
    change: null,
    async handle({ params: { c, m }, body, signal }) {
      const cluster = await findCluster(deps, c);
      return cluster.ok ? readBackups(deps.cp, cluster.value, m, body, signal) : cluster;
    },
  }),
];

const startRoute = (deps: ApiDeps, kind: "backup" | "verify", summary: string): Route =>
  route(kind === "backup" ? backupApi.start : backupApi.verify, {
    summary,
    change: {
      command: ({ params: { c, m } }) => line(c, "backup", kind === "backup" ? "now" : kind, m),
    },
    handle: (request) => withCall(deps, request, (call) => startBackup(deps, call, kind)),
  });

const restoreRoute = (deps: ApiDeps): Route =>
  route(backupApi.restore, {
    summary: "Starts a restore, to a directory or in place.",
    change: {
      command: ({ params: { c, m }, body }) => {
        const options = flags({
          id: body.backupId,
          at: body.atMs === undefined ? undefined : new Date(body.atMs).toISOString(),
          from: loggedUrl(body.from?.url),
          "from-directory": body.fromDirectory,
          to: body.to,
          path: body.path,
          undo: body.undo,
          node: body.node,
        });
        if (body.discard) options.push("--discard");
        return body.dryRun ? null : line(c, "backup", "restore", m, ...options);
      },
    },
    handle: (request) => withCall(deps, request, (call) => startRestore(deps, call, request.body)),
  });
