/** Rollouts and `status --all` across clusters, as users with different grants. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { SECRET, serveAgents } from "../../functions/testing/serve-agents.ts";
import { shopArchive, TestAgents } from "../../functions/testing/test-agents.ts";
import { folderForFile } from "../../test/setup/temporary-folder.ts";
import { runCli } from "../testing/run-cli.ts";

const folder = folderForFile("rollout-");
const file = join(folder, "shop.safe");
writeFileSync(file, await shopArchive("new"));
const agents = new TestAgents();
await agents.addSite("a", "vip=10.0.0.1");
await agents.addSite("b", "vip=10.0.0.2");
const listener = await serveAgents(agents, folder);

afterAll(() => listener.close());

const cli = (line: string, secret = SECRET) =>
  runCli(line.split(" "), {
    MIRRORFARM_URL: `http://127.0.0.1:${listener.port}`,
    MIRRORFARM_SECRET: secret,
  });

const keyFor = async (grants: string): Promise<string> =>
  JSON.parse((await cli(`--json key create test --role ${grants}`)).out).secret;

test.each([
  ["", 2, "either --clusters"],
  [" --all", 2, "--canary"],
  [" --clusters a,nope", 3, "cluster nope not found"],
  [" --clusters a,B_", 2, "clusters"],
  [" --clusters a --name other", 3, "module other not found"],
  [" --clusters a --batch 0", 2, "1 to 20"],
  [" --clusters a --watch 2d", 2, "watchMs"],
])("rollout start FILE%s is refused", async (options, status, text) => {
  const result = await cli(`rollout start ${file}${options}`);
  expect(result).toMatchObject({ status, err: expect.stringContaining(text) });
});

test("a file that is not a module is refused before anything starts", async () => {
  const result = await cli(`rollout start ${import.meta.filename} --name shop --clusters a`);
  expect([result.status, (await cli("--cluster a job")).out]).toEqual([1, "No jobs."]);
});

test("a rollout needs the role in all its clusters, and can be cancelled", async () => {
  const [adminOfA, viewerOfB] = [await keyFor("a=admin"), await keyFor("a=admin,b=viewer")];
  const start = `--json rollout start ${file} --all --canary a --watch 10s --no-wait`;
  expect((await cli(start, viewerOfB)).status).toBe(5);
  const { id } = JSON.parse((await cli(start)).out);
  expect((await cli(`api GET /v1/rollouts/${id}`, adminOfA)).status).toBe(3);
  for (const line of ["job", "job list", `job ${id}`]) {
    const { jobs } = JSON.parse((await cli(`--json ${line}`, adminOfA)).out);
    expect(jobs).toMatchObject([{ id, isPartial: true, text: expect.stringMatching(/^a: /) }]);
    expect(JSON.stringify(jobs)).not.toMatch(/\bb\b|2 clusters/);
  }
  const adminOfB = await keyFor("b=admin");
  expect((await cli("status", adminOfB)).out).toMatch(/WAITING JOBS\nRollout of shop .*its turn/);
  expect((await cli("--cluster a job", adminOfB)).status).toBe(5);
  expect((await cli("status --all", adminOfA)).out).toContain("1 cluster: ");
  expect((await cli("job", viewerOfB)).out).toContain(id);
  expect((await cli(`rollout cancel ${id}`, viewerOfB)).status).toBe(5);
  expect((await cli("job cancel drill_1")).status).toBe(2);
  expect((await cli(`job cancel ${id}`)).status).toBe(0);
  while (await agents.tick());
  expect(await cli(`job ${id} --wait`)).toMatchObject({
    status: 1,
    out: expect.stringContaining("1 of 2 clusters updated. Stopped: cancelled by"),
  });
  expect([...agents.sites.values()].map(({ version }) => version)).toEqual([2, 1]);
});
