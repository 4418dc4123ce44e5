import { host } from "./host.ts";
import { bootMs as linuxBootMs } from "./linux/clock.ts";
import { keepReturningFreedMemory } from "./linux/freed-memory.ts";
import { onProcessExit } from "./linux/process-exit.ts";
import type { AgentHost } from "./ports/host.ts";
import { lockState } from "./state-lock.ts";
import { windowsAgentHost } from "./windows/windows-agent-host.ts";

const linuxAgentHost: AgentHost = {
  bootMs: linuxBootMs,
  lockState,
  onProcessExit,
  onStarted: keepReturningFreedMemory,
};

export const agentHost: AgentHost = { linux: linuxAgentHost, windows: windowsAgentHost }[host.name];
export const { bootMs } = agentHost;
