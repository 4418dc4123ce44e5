import { LATEST } from "#model/backup/typed-time.ts";
import { standbyApi } from "#model/contract/routes/standby.ts";
import { readView } from "../../operations/jobs/engine/job-deps.ts";
import { readRun, startRehearsal, startSync } from "../../operations/standby/standby-runs.ts";
import { type ApiDeps, findCluster, findModule } from "../http/api-deps.ts";
import { line } from "../http/command-lines.ts";
import { type Route, route } from "../http/route.ts";

const timeText = (atMs: number): string =>
  atMs === LATEST ? "latest" : new Date(atMs).toISOString();

export const standbyRoutes = (deps: ApiDeps): readonly Route[] => [
  route(standbyApi.rehearse, {
    summary:
      "Starts the application in a disposable copy of the secondary, while the primary serves.",
    change: {
      command: ({ params: { c, m }, body: { at } }) =>
        line(c, "rehearse", m, ...(at === undefined ? [] : ["--at", timeText(at.atMs)])),
    },
    async handle({ params: { c, m }, body, signal, resumeKey }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      return await startRehearsal(
        { ...deps, ...found.value, signal, resumeKey, view: await readView(deps, c, m) },
        body,
      );
    },
  }),
  route(standbyApi.sync, {
    summary:
      "Gives a node the packages, units, programs and accounts of the serving node's application.",
    change: {
      command: ({ params: { c, m }, body: { node, dryRun, all, paths = [] } }) =>
        dryRun
          ? null
          : line(
              c,
              "module",
              "sync",
              m,
              ...(node === undefined ? [] : ["--node", node]),
              ...(all ? ["--all"] : []),
              ...(paths.length > 0 ? ["--path", ...paths] : []),
            ),
    },
    async handle({ params: { c, m }, body, signal, resumeKey }) {
      const found = await findModule(deps, c, m);
      if (!found.ok) return found;
      return await startSync(
        { ...deps, ...found.value, signal, resumeKey, view: await readView(deps, c, m) },
        body,
      );
    },
  }),
  route(standbyApi.run, {
    summary: "Reads the progress of a rehearsal or a sync from its node.",
    async handle({ params: { c, n, id }, signal, resumeKey }) {
      const cluster = await findCluster(deps, c);
      return cluster.ok
        ? await readRun({ ...deps, cluster: cluster.value, signal, resumeKey }, n, id)
        : cluster;
    },
  }),
];
