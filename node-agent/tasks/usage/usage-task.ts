/** Adds the CPU, memory and disk figures to the agent's regular reports, and keeps their history. */
import { FINDINGS_MAX } from "#model/contract/agent/report.ts";
import type { NodeUsage } from "#model/contract/status/usage.ts";
import type { HostedModule } from "../../modules/lifecycle/hosted-module.ts";
import { HostedMirror } from "../../modules/mirror/hosted-mirror.ts";
import {
  busyPercent,
  type CpuTimes,
  readCpuTimes,
  readMemory,
} from "../../platform/proc/host-load.ts";
import type { NodeTask } from "../node-task.ts";
import { DiskMeter, type Target } from "./disk-meter.ts";
import { measureDisk } from "./measure-disk.ts";
import { UsageRecorder } from "./usage-recorder.ts";

const POLL_MS = 10_000;
/** They span 30 s, the longest interval between two reports. */
const CPU_SAMPLES = 4;

function targetsOf(hosted: HostedModule): Target[] {
  if (!(hosted instanceof HostedMirror)) return [];
  const { isFenced, isResyncing = false } = hosted.observed;
  return hosted.trees.map(({ path }) => ({
    directory: path,
    moduleId: hosted.installed.moduleId,
    // After a pause of the agent, the mounts hold calls before the module has noticed the expiry.
    isFenced: isFenced || (hosted.module.data.isServing && !hosted.hasLease),
    isResyncing,
  }));
}

export function usageTask(stateDirectory: string, modules: () => Iterable<HostedModule>): NodeTask {
  const meter = new DiskMeter({
    targets: () => [
      { directory: stateDirectory, moduleId: null },
      ...[...modules()].flatMap(targetsOf),
    ],
    measure: measureDisk,
    nowMs: () => performance.now(),
  });
  let cpu: readonly (CpuTimes | null)[] = [];
  const usageSince = (from: CpuTimes | null | undefined): NodeUsage => {
    const to = cpu.at(-1);
    const cpuPercent = from && to ? busyPercent(from, to) : null;
    return { cpuPercent, memory: readMemory(), disks: meter.disks };
  };
  const history = new UsageRecorder(stateDirectory);
  const poll = (): void => {
    cpu = [...cpu, readCpuTimes()].slice(-CPU_SAMPLES);
    if (cpu.length > 1) {
      const moduleIds = [...modules()].map(({ installed }) => installed.moduleId);
      history.add(moduleIds, usageSince(cpu.at(-2)), { atMs: Date.now(), spanMs: POLL_MS });
    }
    void meter.poll("all");
  };
  return {
    questions: { usage: ({ moduleId, rangeMs }) => history.read(moduleId, rangeMs, Date.now()) },
    start() {
      poll();
      setInterval(poll, POLL_MS).unref();
    },
    moduleReport: ({ moduleId, preflight }) =>
      preflight === undefined
        ? {}
        : { preflight: [...preflight, ...meter.findings(moduleId)].slice(0, FINDINGS_MAX) },
    nodeReport() {
      void meter.poll("unknown");
      return { usage: usageSince(cpu[0]) };
    },
  };
}
