/** What an operator reads after a restore in place, from the witness's vote to the CLI and the alert. */
import { beforeAll, expect, test, vi } from "vitest";
import { VoteAnswerSchema } from "#model/contract/agent/votes.ts";
import type { AsideSet } from "#model/contract/status/aside.ts";
import { installMirror } from "../../functions/testing/install-mirror.ts";
import { serverForFile } from "../../functions/testing/server-for-file.ts";
import { TestNode } from "../../functions/testing/test-node.ts";
import { report } from "../../functions/testing/test-report.ts";
import {
  LOOPBACK,
  WEBHOOK_SECRET,
  WebhookReceiver,
} from "../../functions/testing/webhook-receiver.ts";
import { runCli } from "../testing/run-cli.ts";

const REASON = "Restored from backup 0123abcd (restore_1f)";
const UNDO = "mirrorfarm backup restore shop --undo a2f81fe1";
const SET = { id: "a2f81fe100000000", atMs: 1, folder: "/sets", entries: 1, paths: ["/srv/a/"] };

const server = await serverForFile({ alertAllow: LOOPBACK });
const node1 = await TestNode.enrolled(server, "node1");
const cli = async (line: string) => (await runCli(line.split(" "), server.environment)).all;
const quorum = { ...report("ALONE").modules[0]?.quorum, epoch: 2 };
const reportSets = (...newest: AsideSet[]) =>
  node1.report(report("ALONE", { quorum, aside: { count: newest.length, newest } } as never));

async function vote(id: string, request: object): Promise<void> {
  const send = async (body: object) => {
    const head = { nodeId: "node1", moduleId: "shop", pairDecision: null };
    const { json } = await node1.call("POST", "/v1/modules/shop/votes", { ...head, ...body });
    return VoteAnswerSchema.parse(json);
  };
  const { storeId, record } = await send({ kind: "read", id: `r${id}`, storeId: null, version: 0 });
  const answer = await send({ ...request, id, storeId, version: record?.version ?? 0 });
  expect(answer.kind, answer.reason).toBe("granted");
}

let receiver: WebhookReceiver;
beforeAll(async () => {
  receiver = await WebhookReceiver.start();
  await installMirror(server);
  const channel = { kind: "webhook", url: receiver.url, secret: WEBHOOK_SECRET };
  await server.admin("PUT", "/v1/clusters/prod/alert-channels/ops", channel);
  await vote("v1", { kind: "firstPrimary", toEpoch: 1, historyId: "h1", because: "person" });
  await vote("v2", {
    kind: "force",
    toEpoch: 2,
    historyId: "h2",
    by: "person:ann",
    reason: REASON,
  });
  await vi.waitUntil(async () => (await cli("failover ls")).includes("shop-2"), 30_000);
  return () => receiver.stop();
});

test.each(["status", "failover ls", "failover show shop-2", "events"])(
  "%s names the backup, and neither a force nor a data loss",
  async (line) => {
    await expect.poll(() => cli(line)).toContain("Restored from backup 0123abcd");
    expect(await cli(line)).not.toMatch(/forced|data loss|at risk/i);
  },
);

test("the API keeps the kind that released clients know", async () => {
  expect(JSON.parse(await cli("failover show shop-2 --json"))).toMatchObject({
    kind: "forced",
    restore: { text: "Restored from backup 0123abcd", jobId: "restore_1f", actor: "person:ann" },
  });
});

test("the alert names the backup, the operator and the job", async () => {
  await expect
    .poll(() => receiver.alerts.find(({ kind }) => kind === "failover"))
    .toMatchObject({
      summary: "shop was restored from backup 0123abcd",
      detail: "person:ann started a restore: see mirrorfarm job restore_1f.",
    });
});

test("the undo command is printed only while the node has the restore's set", async () => {
  await reportSets({ ...SET, restoreJobId: "restore_1f" });
  for (const line of ["status", "failover show shop-2"])
    await expect.poll(() => cli(line)).toContain(UNDO);
  await reportSets({ ...SET, restoreJobId: "restore_0e" });
  await expect.poll(() => cli("status")).not.toContain("--undo");
});

test("an operator cannot pass a force off as a restore", async () => {
  const request = { kind: "force-primary", node: "node1", confirm: "shop", reason: REASON };
  const answer = await server.admin("POST", "/v1/clusters/prod/modules/shop/commands", request);
  expect([answer.status, answer.text]).toEqual([400, expect.stringContaining("reserved")]);
});
