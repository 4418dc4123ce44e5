/** Agents that stay down, cannot start, or run twice with one identity. */
import { describe } from "vitest";
import { PART } from "#model/testing/length.ts";
import { agentDownScenarios, agentRestartScenarios } from "./agent-scenarios.ts";
import { cloneScenarios } from "./clone-scenarios.ts";
import { runScenarios } from "./run-scenarios.ts";
import { asExtra } from "./scenario.ts";

describe("missing and cloned agents", () =>
  runScenarios([...agentDownScenarios, ...cloneScenarios.map(asExtra)], {
    fromSources: true,
  }));

// On a busy host, an agent's start outlasts these leases.
describe("restarts within a short lease (runs alone)", PART, () =>
  runScenarios(agentRestartScenarios, { fromSources: true }),
);
