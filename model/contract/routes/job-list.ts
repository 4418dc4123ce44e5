import * as z from "zod/mini";
import { ClusterName, ModuleName, Sentence, Word } from "../common.ts";
import { ReceivedJob, ReceivedJobSummary } from "../jobs/received-jobs.ts";
import { PageQuery, paged } from "../paging.ts";
import { declareRoute } from "./route.ts";

/** A job that spans clusters is only summarized. */
const ListedJob = z.extend(z.partial(ReceivedJob), {
  ...ReceivedJobSummary.shape,
  /** Why the job has not begun in the cluster of the query yet. */
  waiting: z.optional(Sentence),
  /** The caller has a role in only some of the job's clusters, so this entry is all that it can read. */
  isPartial: z.optional(z.boolean()),
});
export type ListedJob = z.infer<typeof ListedJob>;

/** The jobs of one cluster, which are listed with their steps. */
export const wholeJobs = (jobs: readonly ListedJob[]): ReceivedJob[] =>
  jobs.filter((job): job is ReceivedJob => job.tasks !== undefined);

/** As a value of `kind`. */
export const BACKUP_JOB_KINDS = "schedule,backup,verify,restore";

const JobPage = paged(z.object({ jobs: z.array(ListedJob) }));

export const jobListApi = {
  list: declareRoute("GET", "/v1/jobs", {
    role: "viewer",
    scope: "anywhere",
    query: z.extend(PageQuery, {
      cluster: z.optional(ClusterName),
      /** Only these kinds, separated by commas. */
      kind: z.optional(Sentence),
      /** Only the jobs of this module or node. */
      subject: z.optional(Word),
      running: z.optional(z.enum(["true", "false"])),
    }),
    response: JobPage,
  }),
};

const OF_ONE_KIND = {
  role: "viewer",
  query: z.extend(PageQuery, { module: z.optional(ModuleName) }),
  response: JobPage,
} as const;

/** Only the CLI of 0.6.0 calls these. By the value of `kind` that replaces each. */
export const KIND_LISTS = {
  [BACKUP_JOB_KINDS]: declareRoute("GET", "/v1/clusters/:c/backup-jobs", OF_ONE_KIND),
  protect: declareRoute("GET", "/v1/clusters/:c/protections", OF_ONE_KIND),
  update: declareRoute("GET", "/v1/clusters/:c/updates", OF_ONE_KIND),
};
