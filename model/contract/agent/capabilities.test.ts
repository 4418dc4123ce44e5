import { expect, test } from "vitest";
import { agentSupports, isSupportedRelease } from "./capabilities.ts";
import { NodeReport } from "./report.ts";

test("only releases before 0.6.0 are unsupported", () => {
  const releases = ["0.1.0", "0.5.9", "0.6.0", "0.10.0", "1.0.0"];
  expect(releases.filter(isSupportedRelease)).toEqual(["0.6.0", "0.10.0", "1.0.0"]);
});

test.each([
  [{}, false],
  [{ capabilities: ["ofALaterRelease", "backups"] }, true],
])("an agent that reports %j supports backups: %s", (fields, isSupported) => {
  const ids = { agentVersion: "0.6.0", bootId: "b", instanceId: "i", sentAtMs: 0 };
  const report = NodeReport.parse({ ...ids, modules: [], links: [], events: [], ...fields });
  expect(agentSupports(report, "backups")).toBe(isSupported);
});
