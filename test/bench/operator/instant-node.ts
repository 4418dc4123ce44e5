/** A node that completes each command and query at once, so that only the control plane is timed. */
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { AGENT_CAPABILITIES } from "#model/contract/agent/capabilities.ts";
import { NodeRequest, type QueryAnswer } from "#model/contract/agent/node-queries.ts";
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import { report, usage } from "../../../functions/testing/test-report.ts";
import type { SimulatedFleet } from "../control-plane/simulated-fleet.ts";

const POLL_MS = 20_000;
const RETRY_MS = 500;
const ANSWERS: Partial<Record<NodeRequest["kind"], unknown>> = {
  logs: { entries: [], isTruncated: false, nextSinceMs: 0 },
  history: [],
  usage: [],
  snapshot: { files: [], notes: [] },
  backups: { backups: [] },
};

function answerTo(id: string, question: unknown): QueryAnswer {
  const kind = NodeRequest.safeParse(question).data?.kind;
  const answer = kind && ANSWERS[kind];
  if (answer === undefined) return { id, outcome: "failed", text: "needs a real node" };
  return { id, outcome: "answered", content: gzipSync(JSON.stringify(answer)).toString("base64") };
}

/** node1 stays the primary of `shop`, whatever it is told. Resolves after the first report. */
export async function startInstantNode(fleet: SimulatedFleet, nodeId: string): Promise<void> {
  const { client, signal } = fleet.open("prod", nodeId);
  let known = 0;
  let shop: ModuleEntry | undefined;
  const sendReport = async (): Promise<number> => {
    const isPrimary = nodeId === "node1";
    const answer = await client.report({
      ...report(isPrimary ? "PRIM" : "SECOND", {
        vips: [{ address: "10.0.0.50", interface: null, present: isPrimary, epoch: 1 }],
        configurationVersion: shop?.version ?? 1,
        archiveSha256: shop?.sha256,
      }),
      usage: usage(60),
      patch: null,
      backupRuns: [],
      capabilities: [...AGENT_CAPABILITIES, "patch", "backups"],
    });
    return answer.ok ? answer.value.nextReportMs : RETRY_MS;
  };
  /** `step` returns the pause before the next one. */
  const repeat = async (step: () => Promise<number>): Promise<void> => {
    while (!signal.aborted) await sleep(await step(), undefined, { ref: false });
  };
  await sendReport();
  void repeat(sendReport);
  void repeat(async () => {
    const answer = await client.configuration(known, POLL_MS, signal);
    if (!answer.ok) return RETRY_MS;
    if (answer.value.version === known) return 0;
    known = answer.value.version;
    shop = answer.value.modules.find(({ id }) => id === "shop");
    await sendReport();
    return 0;
  });
  void repeat(async () => {
    const answer = await client.commands([], POLL_MS, signal);
    if (!answer.ok) return RETRY_MS;
    const { commands, queries = [] } = answer.value;
    const results = commands.map(({ id }) => ({ id, outcome: "done", text: "done" }) as const);
    if (results.length > 0) await client.acknowledge(results);
    for (const { id, question } of queries) await client.answerQuery(answerTo(id, question));
    return 0;
  });
}
