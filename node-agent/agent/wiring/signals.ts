/** SIGTERM and SIGINT stop the modules. SIGHUP replaces the agent and leaves them running. */

import { recordShutdown } from "../../cluster/enrolment/host-record.ts";
import { sendKeepalives } from "../../guard/keepalive.ts";
import { releaseUnitsOnRequest } from "../../modules/processes/unit-holds.ts";
import { hasSystemd } from "../../platform/systemd/tools.ts";
import type { Agent } from "../agent.ts";
import { log, type Runtime } from "./runtime.ts";

export function handleSignals(agent: Agent, runtime: Runtime, closeLocalApi: () => void): void {
  const { settings, stopping } = runtime;
  let isStopping = false;
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    process.on(signal, () => {
      if (isStopping) return;
      isStopping = true;
      log(`I agent stopping gracefully (${signal})`);
      stopping.abort();
      if (runtime.guard !== null) sendKeepalives(agent.stopLimitMs);
      if (process.platform === "win32") process.send?.(agent.stopLimitMs, () => undefined);
      if (hasSystemd() && !settings.isPlayground) void releaseUnitsOnRequest();
      // Stop scripts still call `safekit`.
      void agent.stop().then(() => {
        recordShutdown(settings.stateDirectory, runtime.instanceId);
        closeLocalApi();
        process.exit(0);
      });
    });
  }
  process.on("SIGHUP", () => {
    log("I agent restarting; applications keep running");
    const endKeepalives = runtime.guard === null ? null : sendKeepalives();
    void agent.prepareReload().then((mayExit) => (mayExit ? process.exit(0) : endKeepalives?.()));
  });
}
