/** Responses of a control plane that is newer than its client. */

const NEWER_JOB = {
  id: "defragment_1",
  kind: "defragment",
  subject: "shop",
  actor: "person:admin",
  state: "done",
  text: "finished",
  createdAtMs: 1,
  finishedAtMs: 2,
  checkedAtMs: 2,
  tasks: [
    {
      clusterId: "prod",
      moduleId: "shop",
      wave: 0,
      state: "done",
      text: "",
      steps: [{ kind: "compact", node: "node1", state: "done", text: "compacted", startedAtMs: 1 }],
    },
  ],
};

const alert = {
  id: "alert_1",
  kind: "diskWorn",
  status: "firing",
  severity: "warning",
  moduleId: "shop",
  summary: "The disk of node1 is worn",
  detail: "",
  startedAtMs: 1,
  atMs: 1,
};

/** By path. */
export const NEWER_RESPONSES: Readonly<Record<string, object>> = {
  "/v1/clusters/prod/alerts": { isEnabled: true, open: [alert], history: [alert] },
  "/v1/clusters/prod/jobs/defragment_1": NEWER_JOB,
  "/v1/jobs?cluster=prod": { jobs: [NEWER_JOB] },
};
