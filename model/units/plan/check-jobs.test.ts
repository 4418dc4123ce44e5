import { expect, test } from "vitest";
import { checkStandbyJobs } from "./check-jobs.ts";

const job = (guard: "prefix" | "dropIn" | "none", namesApplication: boolean, digest = "a") => ({
  path: "/etc/job",
  key: "k",
  digest,
  guard,
  namesApplication,
});
const NODES = { primary: "node1", standby: "node2" };

test.each([
  [job("prefix", true), [], ["standby-job-held"]],
  [job("prefix", false), [], ["standby-job-paused"]],
  [job("dropIn", true), [], ["standby-job-paused"]],
  [job("none", true), [], ["standby-job-runs"]],
  [job("none", false), [], ["standby-job-unguarded"]],
  [job("none", true), [job("none", true)], []],
  [job("prefix", false), [job("prefix", false, "b")], []],
  [job("dropIn", true), [job("dropIn", false, "b")], ["standby-job-runs"]],
])("the standby's job %j beside the primary's %j gives %j", (own, theirs, codes) => {
  const surveys = { primary: { jobs: theirs }, standby: { jobs: [own] } };
  expect(checkStandbyJobs(surveys, NODES, []).map(({ code }) => code)).toEqual(codes);
  expect(checkStandbyJobs(surveys, NODES, ["/etc/job"])).toEqual([]);
});
