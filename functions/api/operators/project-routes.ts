/** A stored project holds a CA key, and code that runs with the cloud credentials of its reader. */
import * as z from "zod/mini";
import { failure } from "#model/contract/errors.ts";
import { ProjectAuthor, ProjectCopy } from "#model/contract/jobs/updates.ts";
import { cloudApi } from "#model/contract/routes/cloud.ts";
import { err, ok } from "#model/shared/result.ts";
import { sha256 } from "../../access/users/user.ts";
import { Collection, isSameRecord } from "../../state/collection.ts";
import { type ApiDeps, findCluster } from "../http/api-deps.ts";
import { asUser } from "../http/caller.ts";
import { line } from "../http/command-lines.ts";
import { actorOf, type Caller, mayCall, type Route, route } from "../http/route.ts";

const PROJECT = "project";
const ProjectRecord = z.extend(ProjectCopy, {
  changedBy: z.optional(z.extend(ProjectAuthor, { credential: z.string() })),
});
const projects = ({ cp }: ApiDeps): Collection<z.infer<typeof ProjectRecord>> =>
  new Collection(cp.records, "projects", ProjectRecord);

/** A vendor's and a customer's keys can have the same owner and the same name. */
function credentialOf(caller: Caller): string {
  const { credential } = asUser(caller);
  return credential.kind === "machine" ? credential.kind : credential.hash;
}

export const projectRoutes = (deps: ApiDeps): readonly Route[] => [
  route(cloudApi.saveProject, {
    summary: "Stores a copy of the cluster's cloud project.",
    change: {
      command: ({ params: { c } }) => line(null, `api PUT /v1/clusters/${c}/project --data -`),
      recordVersion: ({ params: { c } }) => projects(deps).version(c, PROJECT),
      async readState({ params: { c }, body }, response) {
        const copy = response === null ? (await projects(deps).read(c, PROJECT))?.value : body;
        return copy && { sha256: sha256(copy.content) };
      },
    },
    async handle({ params: { c }, body, caller }) {
      const cluster = await findCluster(deps, c);
      if (!cluster.ok) return cluster;
      const changedBy = {
        actor: actorOf(caller),
        atMs: deps.cp.clock.nowMs(),
        isGlobalAdmin: mayCall(caller, "admin", null),
        credential: credentialOf(caller),
      };
      const saved = await projects(deps).change(c, PROJECT, (current) => {
        // Another author's copy is a change, because `restore-project` trusts by author.
        const repeated = { ...body, changedBy: { ...changedBy, atMs: current?.changedBy?.atMs } };
        return ok(current && isSameRecord(current, repeated) ? current : { ...body, changedBy });
      });
      return saved.ok ? ok({}) : saved;
    },
  }),
  route(cloudApi.getProject, {
    summary: "Returns the stored copy of the cluster's cloud project, and who last changed it.",
    change: { command: ({ params: { c } }) => line(null, `api GET /v1/clusters/${c}/project`) },
    async handle({ params: { c }, caller }) {
      const stored = await projects(deps).read(c, PROJECT);
      if (stored === null) return err(failure("notFound", `no project is stored for ${c}`));
      const { content, changedBy } = stored.value;
      const isCaller = changedBy?.credential === credentialOf(caller);
      return ok({ content, changedBy: changedBy && { ...changedBy, isCaller } });
    },
  }),
];
