/** Agent restarts and upgrades, with leases that outlast an agent's start even on a slow host. */
// @module-tag extra
import { agentRestartScenarios } from "./agent-scenarios.ts";
import { runScenarios } from "./run-scenarios.ts";

runScenarios(agentRestartScenarios, { timers: "tolerant", fromSources: true });
