/**
 * Jobs as clients read them. A newer control plane may send kinds that this release does
 * not know, so any name is accepted. The control plane itself stores and sends only known kinds.
 */
import * as z from "zod/mini";
import { Word } from "../common.ts";
import { Job, JobStep, JobSummary, JobTask } from "./jobs.ts";

const ReceivedStep = z.extend(JobStep, { kind: Word });
export type ReceivedStep = z.infer<typeof ReceivedStep>;

const ReceivedTask = z.extend(JobTask, { steps: z.array(ReceivedStep) });
export type ReceivedTask = z.infer<typeof ReceivedTask>;

export const ReceivedJobSummary = z.extend(JobSummary, { kind: Word });
export type ReceivedJobSummary = z.infer<typeof ReceivedJobSummary>;

export const ReceivedJob = z.extend(Job, { kind: Word, tasks: z.array(ReceivedTask) });
export type ReceivedJob = z.infer<typeof ReceivedJob>;
