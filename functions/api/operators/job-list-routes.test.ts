import { expect, test } from "vitest";
import type { Job } from "#model/contract/jobs/jobs.ts";
import { jobs } from "../../operations/jobs/engine/job-store.ts";
import { JOB_KINDS } from "../../operations/jobs/job-kinds.ts";
import { SECRET, serveAgents } from "../../testing/serve-agents.ts";
import { TestAgents } from "../../testing/test-agents.ts";

test("the job list filters by kind and subject, also under the paths that the CLI of 0.6.0 calls", async ({
  onTestFinished,
}) => {
  const agents = new TestAgents();
  await agents.addSite("prod", "vip=10.0.0.50");
  const stored = [
    ["drill", "shop"],
    ["drain", "node1"],
    ["backup", "shop"],
    ["restore", "mail"],
    ["protect", "shop"],
    ["update", "prod"],
  ] as const;
  for (const [at, [kind, subject]] of stored.entries()) {
    const times = { createdAtMs: at, checkedAtMs: at, finishedAtMs: at };
    const job: Job = {
      id: kind,
      kind,
      subject,
      actor: "test",
      state: "done",
      text: "",
      tasks: [],
      ...times,
    };
    await jobs(agents.cp).write(JOB_KINDS[kind].scope("prod"), kind, 0, job);
  }
  const listener = await serveAgents(agents, import.meta.dirname);
  onTestFinished(() => listener.close());
  const list = async (path: string): Promise<string[]> => {
    const headers = { authorization: `Bearer ${SECRET}` };
    const response = await fetch(`http://127.0.0.1:${listener.port}/v1${path}`, { headers });
    return JSON.parse(await response.text()).jobs.map(({ id }: Job) => id);
  };
  expect(await list("/jobs?cluster=prod")).toHaveLength(stored.length);
  expect(await list("/jobs?cluster=prod&kind=drain,undrain")).toEqual(["drain"]);
  expect(await list("/jobs?cluster=prod&subject=shop")).toEqual(["protect", "backup", "drill"]);
  expect(await list("/jobs?kind=rollout")).toEqual([]);
  expect(await list("/clusters/prod/backup-jobs")).toEqual(["restore", "backup"]);
  expect(await list("/clusters/prod/backup-jobs?module=mail")).toEqual(["restore"]);
  expect(await list("/clusters/prod/protections?module=shop")).toEqual(["protect"]);
  expect(await list("/clusters/prod/updates")).toEqual(["update"]);
});
