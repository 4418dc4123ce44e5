import { expect, test } from "vitest";
import { TestProtect } from "../../testing/test-protect.ts";
import { report } from "../../testing/test-report.ts";
import { processReport } from "../../witness/reports.ts";
import { installDraft } from "../drafts/drafts.ts";

const REFUSAL = {
  message: "node2 runs Mirrorfarm 0.4.0, but this control plane needs 0.5.0 or later",
  remedy: expect.stringContaining("install 0.5.0 on node2 by hand"),
};

test.each([
  ["0.4.0", { ok: false, error: REFUSAL }],
  ["0.5.0", { ok: true }],
])(
  "while a node runs %s, the installation of a module returns %j",
  async (agentVersion, result) => {
    const site = await TestProtect.open();
    const old = { ...report("STOP"), modules: [], agentVersion };
    await processReport(site.cp, "prod", "node2", { ...old, sentAtMs: site.cp.clock.nowMs() + 1 });
    const target = { ...site.deps, cluster: await site.cluster(), moduleId: "app" };
    const values = { services: "app", directories: "/srv/a", files: "/srv/b" };
    const draft = { base: { template: "mirror" }, values, discover: false };
    expect(await installDraft(target, draft, "test")).toMatchObject(result);
  },
);

test("a machine is refused while a node's agent cannot run it", async () => {
  const site = await TestProtect.open();
  const old = { ...report("STOP"), modules: [], agentVersion: "0.6.0", capabilities: ["machine"] };
  await processReport(site.cp, "prod", "node2", { ...old, sentAtMs: site.cp.clock.nowMs() + 1 });
  const target = { ...site.deps, cluster: await site.cluster(), moduleId: "box" };
  const draft = { base: { template: "machine" }, values: {}, discover: false };
  expect(await installDraft(target, draft, "test")).toMatchObject({
    error: { message: expect.stringContaining("cannot run a machine") },
  });
});
