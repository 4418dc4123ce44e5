/** Reports the failures of the machine's services that the agent works around. */

import type { NodeProblem } from "#model/contract/status/problems.ts";
import { hostNames } from "../platform/host-names.ts";
import { resumeLog } from "../platform/log-line.ts";
import { isOutOfDescriptors, nearDescriptorLimit } from "../platform/proc/descriptors.ts";
import type { ProblemList } from "../platform/reports/problem-list.ts";

const CHECK_MS = 1_000;
const CLOCK_ERROR_MINUTES_MAX = 5;

type Finding = Pick<NodeProblem, "text" | "remedy"> | null;

function checkNames(): Finding {
  const names = hostNames.retryFailing();
  if (names.length === 0) return null;
  const areAllCached = names.every((name) => hostNames.known(name).length > 0);
  return {
    text: `cannot resolve ${names.join(", ")}${areAllCached ? ": using the last known addresses" : ""}`,
    remedy: "check the DNS records, and the servers in /etc/resolv.conf",
  };
}

function checkLog(): Finding {
  if (resumeLog()) return null;
  return {
    text: "journald is not reading the agent's log, so lines are dropped",
    remedy: "run systemctl restart systemd-journald",
  };
}

function checkClock(serverOffsetMs: number): Finding {
  const minutes = Math.round(Math.abs(serverOffsetMs) / 60_000);
  if (minutes <= CLOCK_ERROR_MINUTES_MAX) return null;
  const amount = minutes < 2 * 1_440 ? `${minutes} min` : `${Math.round(minutes / 1_440)} days`;
  return {
    text: `the clock is ${amount} ${serverOffsetMs > 0 ? "behind" : "ahead of"} the control plane's`,
    remedy: "synchronize both clocks with NTP",
  };
}

function checkDescriptors(processIds: readonly number[]): Finding {
  for (const id of processIds) {
    const limit = nearDescriptorLimit(id);
    if (limit === null) continue;
    return {
      text: `data process ${id} uses over 90 % of its ${limit} file descriptors: opening replicated files may fail`,
      remedy: "use lsof to find the program that keeps so many replicated files open",
    };
  }
  return null;
}

type WatchPorts = {
  readonly problems: ProblemList;
  serverOffsetMs(): number;
  dataProcessIds(): readonly number[];
  /** Replaces this agent with a new process. */
  reload(): void;
  log(text: string): void;
};

export function watchDependencies(ports: WatchPorts): void {
  const { problems, serverOffsetMs, dataProcessIds, reload, log } = ports;
  let hasReloaded = false;
  const report = (code: string, finding: Finding): void => {
    if (finding === null) problems.clear(code);
    else if (problems.set({ code, impact: "none", ...finding })) log(`E agent ${finding.text}`);
  };
  setInterval(() => {
    report("dnsFailing", checkNames());
    report("logDropped", checkLog());
    report("clockWrong", checkClock(serverOffsetMs()));
    report("descriptorsLow", checkDescriptors(dataProcessIds()));
    if (hasReloaded || !isOutOfDescriptors()) return;
    hasReloaded = true;
    log("C agent out of file descriptors");
    reload();
  }, CHECK_MS).unref();
}
