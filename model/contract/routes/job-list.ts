import * as z from "zod/mini";
import { ClusterName, Sentence } from "../common.ts";
import { ReceivedJob, ReceivedJobSummary } from "../jobs/received-jobs.ts";
import { PageQuery, paged } from "../paging.ts";
import { declareRoute } from "./route.ts";

/** A job that spans clusters is only summarized. */
const ListedJob = z.extend(z.partial(ReceivedJob), {
  ...ReceivedJobSummary.shape,
  /** Why the job has not begun in the cluster of the query yet. */
  waiting: z.optional(Sentence),
});
export type ListedJob = z.infer<typeof ListedJob>;

export const jobListApi = {
  list: declareRoute("GET", "/v1/jobs", {
    role: "viewer",
    scope: "anywhere",
    query: z.extend(PageQuery, {
      cluster: z.optional(ClusterName),
      running: z.optional(z.enum(["true", "false"])),
    }),
    response: paged(z.object({ jobs: z.array(ListedJob) })),
  }),
};
