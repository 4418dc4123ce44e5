import { expect, test } from "vitest";
import { alertApi } from "#model/contract/routes/alert.ts";
import { jobListApi, wholeJobs } from "#model/contract/routes/job-list.ts";
import { jobTitle, stepTitle } from "#model/jobs/job-text.ts";
import { NEWER_RESPONSES } from "#model/testing/newer-release.ts";
import { ApiClient } from "./client.ts";

const api = new ApiClient(async (path) => Response.json(NEWER_RESPONSES[path]));

test("a job and a step of unknown kinds are titled with their raw names", async () => {
  const listed = await api.call(jobListApi.list, { query: { cluster: "prod" } });
  const jobs = listed.ok ? wholeJobs(listed.value.jobs) : [];
  expect(jobs.map(jobTitle)).toEqual(["defragment of shop"]);
  expect(jobs[0]?.tasks[0]?.steps.map(stepTitle)).toEqual(["compact on node1"]);
});

test("an alert of an unknown kind is listed", async () => {
  const listed = await api.call(alertApi.list, { c: "prod" });
  expect(listed).toMatchObject({ ok: true, value: { open: [{ kind: "diskWorn" }] } });
});
