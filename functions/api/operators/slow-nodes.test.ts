import { gzipSync } from "node:zlib";
import { expect, test, vi } from "vitest";
import { NodeCommands } from "#model/contract/agent/commands.ts";
import { Signals } from "../../state/signals.ts";
import { systemClock } from "../../state/system-ports.ts";
import { serverForFile } from "../../testing/server-for-file.ts";
import { TestNode } from "../../testing/test-node.ts";
import { report } from "../../testing/test-report.ts";
import { call } from "../../testing/test-server.ts";

const server = await serverForFile();
const node = await TestNode.enrolled(server, "node1");
const DRAFT = { base: { template: "postgresql" } };
const seen: string[] = [];

type Exchange = {
  readonly key?: string;
  readonly answer?: object;
};

/** Without an `answer`, the request's time runs out once the node has the query. */
async function exchange(
  path: string,
  body: object,
  { key, answer }: Exchange,
): Promise<{ json: unknown; resumeKey: string | undefined }> {
  await node.call("POST", "/v1/nodes/self/report", report("STOP"));
  const { apiUrl } = server.served;
  using notify = vi.spyOn(Signals.prototype, "notify");
  const response = call("POST", `${apiUrl}/v1/clusters/prod/${path}`, {
    body: JSON.stringify(body),
    headers: {
      authorization: `Bearer ${server.secret}`,
      "content-type": "application/json",
      ...(key && { "resume-key": key }),
    },
  });
  const poll = `/v1/nodes/self/commands?waitMs=20000&queries=1&known=${["none", ...seen]}`;
  const { id = "", resumeKey } =
    NodeCommands.parse((await node.call("GET", poll)).json).queries?.[0] ?? {};
  seen.push(id);
  if (answer !== undefined) {
    await node.call("POST", "/v1/nodes/self/answers", { id, ...answer });
    return { json: (await response).json, resumeKey };
  }
  const laterMs = systemClock.nowMs() + 30_000;
  const clock = vi.spyOn(systemClock, "nowMs").mockReturnValue(laterMs);
  for (const signals of new Set(notify.mock.contexts))
    if (signals instanceof Signals) signals.notify("answers/prod/node1");
  const { json } = await response.finally(() => clock.mockRestore());
  return { json, resumeKey };
}

test.each([
  ["protection-plan", { units: ["app"], dataFrom: "node1" }],
  ["modules/db/validation", DRAFT],
  ["modules/db/versions", DRAFT],
])("%s is in progress on a slow node, and refused if it cannot be resumed", async (path, body) => {
  expect(await exchange(path, body, { key: "k" })).toMatchObject({
    json: { code: "inProgress", message: expect.stringContaining("node1 is still") },
    resumeKey: "k",
  });
  expect((await exchange(path, body, {})).json).toMatchObject({ code: "refused" });
});

test("a search that finds nothing leads to the template's defaults, but one that timed out does not", async () => {
  const search = async (answer: object): Promise<unknown> =>
    (await exchange("modules/db/validation", DRAFT, { key: "k", answer })).json;
  const content = gzipSync("[]").toString("base64");
  expect(await search({ outcome: "answered", content })).toHaveProperty("discovery");
  expect(await search({ outcome: "failed", text: "systemctl timed out" })).toMatchObject({
    code: "refused",
  });
});
