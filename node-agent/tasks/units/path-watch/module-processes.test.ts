import { spawn } from "node:child_process";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { SCRIPT_VARIABLE } from "../../../modules/scripts/script-runner.ts";
import { ModuleProcesses } from "./module-processes.ts";

test.each([
  [{ [SCRIPT_VARIABLE]: "start_prim" }, true],
  [{}, true],
  [{ [SCRIPT_VARIABLE]: "checker" }, false],
])("a process with the environment %j is the application: %s", async (env, expected) => {
  const child = spawn("/bin/cat", { env });
  onTestFinished(() => void child.kill());
  child.stdin.write("running");
  await once(child.stdout, "data");
  const verdict = () => new ModuleProcesses(expect.unreachable).isFromStartScript(child.pid ?? 0);
  // A synchronous read could block the agent.
  await expect(verdict()).resolves.toBe(expected);
  child.kill();
  await once(child, "exit");
  await expect(verdict()).resolves.toBe(false);
});
