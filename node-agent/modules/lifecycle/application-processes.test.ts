import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { LinuxApplicationProcesses } from "./application-processes.ts";

vi.mock("../../platform/proc/cgroups.ts", async (original) => ({
  ...(await original<object>()),
  readCgroups: (id: number) => (id === process.pid ? "agent" : "other"),
  systemServiceOf: (cgroups: string) => `${cgroups}.service`,
}));

test("a leftover process is killed after seconds if systemd does not answer", async () => {
  const folder = folderForTest("systemctl-");
  writeFileSync(join(folder, "systemctl"), "#!/bin/sh\nexec sleep 20\n", { mode: 0o755 });
  vi.stubEnv("PATH", `${folder}:${process.env["PATH"]}`);
  const child = spawn("sleep", ["60"]);
  onTestFinished(() => {
    vi.useRealTimers();
    vi.unstubAllEnvs();
    child.kill();
  });
  const options = {
    config: { checks: [] },
    containment: { processIds: () => [child.pid] },
    store: { record: { startedAtTicks: 0, units: [] } },
    systemd: {},
  } as unknown as ConstructorParameters<typeof LinuxApplicationProcesses>[0];
  const [leftover] = await new LinuxApplicationProcesses(options).leftovers("SECOND", "WAIT");
  vi.useFakeTimers();
  void leftover?.kill();
  vi.advanceTimersByTime(6_000);
  expect(vi.getTimerCount()).toBe(0);
  expect(await once(child, "exit")).toEqual([null, "SIGKILL"]);
});
