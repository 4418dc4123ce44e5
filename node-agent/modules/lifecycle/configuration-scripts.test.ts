import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { IsolatedNode } from "../mirror/testing/isolated-node.ts";
import { ConfigurationScripts } from "./configuration-scripts.ts";
import { moduleConfig } from "./testing/test-config.ts";
import { TestModule, USER } from "./testing/test-module.ts";

test.each([
  ["config", { startTimeoutMs: 1_800_000 }, 1_800_000],
  ["deconfig", { niceStopTimeoutMs: 900_000 }, 900_000],
  ["config", { niceStopTimeoutMs: 1_000 }, 600_000],
  ["confcheck", { startTimeoutMs: 1_800_000 }, 600_000],
])("%s with %j is killed after %d ms", async (script, timeouts, limitMs) => {
  const [node, module] = [new IsolatedNode(), new TestModule()];
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(async () => {
    vi.useRealTimers();
    await module.close();
    node.remove();
  });
  module.script(script, "exec sleep 60");
  // Its logs go beside the installed folder.
  const folder = join(node.directory, "installed");
  symlinkSync(module.directory, folder);
  const config = moduleConfig({ user: { ...USER, ...timeouts, logging: "none" } });
  const scripts = new ConfigurationScripts(node.ports, new AbortController().signal);
  const error = scripts.run({ moduleId: "shop", config, folder }, script);
  vi.advanceTimersByTime(limitMs);
  expect(await error).toBe(`${script} was killed after ${limitMs / 1_000} s`);
});
