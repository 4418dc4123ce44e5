import * as z from "zod/mini";
import { Word } from "../common.ts";
import { BackupList } from "../jobs/backup-lists.ts";
import {
  BackupQuery,
  BackupTarget,
  EnableRequest,
  ReadRequest,
  RestoreRequest,
} from "../jobs/backups.ts";
import { EnableAnswer } from "../jobs/jobs.ts";
import { ReceivedJob } from "../jobs/received-jobs.ts";
import { STARTS_JOB } from "./job.ts";
import { declareRoute, Nothing } from "./route.ts";

export const backupApi = {
  setTarget: declareRoute("PUT", "/v1/clusters/:c/backup-target", {
    role: "admin",
    body: BackupTarget,
    response: BackupTarget,
  }),
  removeTarget: declareRoute("DELETE", "/v1/clusters/:c/backup-target", {
    role: "admin",
    response: Nothing,
  }),
  getTarget: declareRoute("GET", "/v1/clusters/:c/backup-target", {
    role: "admin",
    response: z.object({ target: z.nullable(BackupTarget) }),
  }),
  validate: declareRoute("POST", "/v1/clusters/:c/modules/:m/backup-settings/validation", {
    role: "admin",
    body: EnableRequest,
    response: z.object({ changedSecrets: z.array(Word) }),
  }),
  enable: declareRoute("POST", "/v1/clusters/:c/modules/:m/backup-settings", {
    role: "admin",
    body: EnableRequest,
    response: EnableAnswer,
    clientResponse: z.extend(EnableAnswer, { job: ReceivedJob }),
    status: 202,
    idempotencyKey: "optional",
  }),
  disable: declareRoute("DELETE", "/v1/clusters/:c/modules/:m/backup-settings", {
    role: "admin",
    response: Nothing,
  }),
  list: declareRoute("GET", "/v1/clusters/:c/modules/:m/backups", {
    role: "viewer",
    query: BackupQuery,
    response: BackupList,
  }),
  readRepository: declareRoute("POST", "/v1/clusters/:c/modules/:m/backups/read", {
    role: "admin",
    body: ReadRequest,
    response: BackupList,
  }),
  start: declareRoute("POST", "/v1/clusters/:c/modules/:m/backups", {
    role: "operator",
    ...STARTS_JOB,
  }),
  verify: declareRoute("POST", "/v1/clusters/:c/modules/:m/backups/verify", {
    role: "operator",
    ...STARTS_JOB,
  }),
  restore: declareRoute("POST", "/v1/clusters/:c/modules/:m/restores", {
    role: "admin",
    body: RestoreRequest,
    ...STARTS_JOB,
  }),
};
