import { beforeAll, describe, expect, test } from "vitest";
import type { MaintenanceFacts } from "#model/contract/agent/report.ts";
import { ModuleView } from "#model/contract/status/snapshot.ts";
import { installMirror } from "../../testing/install-mirror.ts";
import { serverForFile } from "../../testing/server-for-file.ts";
import { TestNode } from "../../testing/test-node.ts";
import { report } from "../../testing/test-report.ts";

const MODULE = "/v1/clusters/prod/modules/shop";
const HOUR_MS = 3_600_000;

const server = await serverForFile();
const nodes = [await TestNode.enrolled(server, "node1"), await TestNode.enrolled(server, "node2")];
beforeAll(async () => {
  await installMirror(server);
  for (const node of nodes) await sendReport(node, null);
});

/** `aheadMs` simulates an error in the node's clock. */
async function sendReport(
  node: TestNode | undefined,
  maintenance: MaintenanceFacts | null,
  aheadMs = 0,
): Promise<void> {
  await node?.report({ ...report("PRIM", { maintenance }), sentAtMs: Date.now() + aheadMs });
}
const command = async (body: object) => await server.admin("POST", `${MODULE}/commands`, body);
const view = async () => ModuleView.parse((await server.admin("GET", MODULE)).json);

describe("maintenance through the API", () => {
  test("requires a duration of up to a week, and no node", async () => {
    const requested = { kind: "maintenance-on" };
    expect((await command(requested)).status).toBe(400);
    expect((await command({ ...requested, forMs: 0 })).status).toBe(400);
    expect((await command({ ...requested, forMs: 8 * 24 * HOUR_MS })).status).toBe(400);
    expect((await command({ ...requested, forMs: HOUR_MS, node: "node1" })).status).toBe(400);
  });

  test("requires the operator role", async () => {
    const body = { kind: "maintenance-on", forMs: HOUR_MS };
    const statuses: number[] = [];
    for (const role of ["viewer", "operator"] as const) {
      const secret = await server.key(role, { prod: role });
      const path = "/v1/clusters/prod/modules/none/commands";
      statuses.push((await server.asUser(secret, "POST", path, body)).status);
    }
    // 404 shows that the operator passed authorization.
    expect(statuses).toEqual([403, 404]);
  });

  test("appears in the status, converted to the control plane's clock", async () => {
    const untilMs = Date.now() + HOUR_MS;
    // The node's clock is an hour ahead.
    const reported = { untilMs: untilMs + HOUR_MS, by: "person:ann", reason: "" };
    await sendReport(nodes[0], reported, HOUR_MS);
    const { maintenance, why } = await view();
    expect(Math.abs((maintenance?.untilMs ?? 0) - untilMs)).toBeLessThan(5_000);
    expect(why).toMatch(
      /In maintenance until .* UTC \(set by person:ann\): automatic actions are disabled\.$/,
    );
  });

  test("disappears from the status once expired, even without a newer report", async () => {
    await sendReport(nodes[0], { untilMs: Date.now() - 1, by: "person:ann", reason: "" });
    const { maintenance, why } = await view();
    expect(maintenance).toBe(null);
    expect(why).not.toContain("maintenance");
  });
});
