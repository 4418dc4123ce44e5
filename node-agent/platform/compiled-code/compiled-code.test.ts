import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";

const AGENT = join(import.meta.dirname, "..", "..");
/** Node's type stripper, which is loaded on first use and never unloaded. */
const STRIPPER = "NativeModule internal/deps/amaro/dist/internal";

/** Node's `fetch`, which an import of node:http loads: see platform/http.ts. */
const FETCH = "NativeModule internal/deps/undici/undici";

const STEPS_MS_MAX = 120_000;

test("long-lived processes need no type stripper once the cache is filled", {
  timeout: STEPS_MS_MAX,
}, () => {
  const folder = folderForTest("mirrorfarm-code-");
  const env = { ...process.env, NODE_COMPILE_CACHE: folder };
  const run = (...args: string[]): string =>
    execFileSync(process.execPath, args, { env }).toString();
  const parts = ["agent/agent.ts", "guard/run-guard.ts", "storage/engine/assemble-data-loop.ts"];
  const imports = parts.map((part) => `await import(${JSON.stringify(join(AGENT, part))});`);
  const metrics = JSON.stringify(join(AGENT, "agent/agent-metrics.ts"));
  const report = "async () => ({ agentVersion: '1', links: [], modules: [] })";
  imports.push(`await (await import(${metrics})).agentMetrics({}, ${report})();`);
  const print = `console.log(process.moduleLoadList.includes(${JSON.stringify(STRIPPER)}))`;
  const load = ["--input-type=module", "--eval", `${imports.join("")}${print}`];
  run(join(import.meta.dirname, "compile-main.ts"));
  expect(run(...load)).toBe("false\n");
  // Control: with an empty cache, the same imports load the stripper.
  env.NODE_COMPILE_CACHE = join(folder, "empty");
  expect(run(...load)).toBe("true\n");
});

test("the agent does not load Node's fetch", { timeout: STEPS_MS_MAX }, () => {
  const isLoadedBy = (...modules: string[]): boolean => {
    const imports = modules.map((module) => `await import(${JSON.stringify(module)});`).join("");
    const program = `${imports}console.log(process.moduleLoadList.join("\\n"))`;
    return execFileSync(process.execPath, ["--input-type=module", "--eval", program]).includes(
      FETCH,
    );
  };
  const parts = [
    "agent/agent.ts",
    "cluster/configuration/settings.ts",
    "agent/local-api.ts",
    "modules/probe/probe-server.ts",
  ];
  expect(isLoadedBy(...parts.map((part) => join(AGENT, part)))).toBe(false);
  expect(isLoadedBy("node:http")).toBe(true);
});
