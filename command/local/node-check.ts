import type { Command } from "commander";
import { type Check, failed, hasFailure } from "../../node-agent/cluster/checks/check.ts";
import { checkHost } from "../../node-agent/cluster/checks/host-checks.ts";
import { loadIdentity } from "../../node-agent/cluster/identity/identity-store.ts";
import { checkOf } from "../../node-agent/modules/self-test/results.ts";
import { isSystemNode, runSelfTest } from "../../node-agent/tasks/self-test/self-test.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { plain, type Terminal } from "../shared/terminal.ts";
import { adoptAgentProxy } from "./agent-service.ts";
import type { LocalAgent } from "./local-agent.ts";
import { localAgent } from "./local-agent.ts";

const POLL_MS = 500;
const AGENT_START_MS_MAX = 120_000;
const CONNECT_MS_MAX = 30_000;

export function addNodeCheckCommand(node: Command, session: Session): void {
  node
    .command("check")
    .description("on a node: test FUSE, fencing, nftables, the clock and the ports to other nodes")
    .action(async () => {
      const identity = await loadIdentity(session.stateDirectory);
      if (!identity.ok) {
        throw new CliError(
          EXIT.notFound,
          `no readable node identity in ${session.stateDirectory}`,
          "run this as root on a node that has joined",
        );
      }
      adoptAgentProxy(session.stateDirectory);
      const checks = [
        ...(await checkHost(identity.value.controlPlaneUrl)),
        ...(await selfTestChecks(session.stateDirectory)),
        ...(await localAgent(session)
          .checkPorts()
          .catch((error: unknown) => agentFailure(error, session.terminal.signal))),
      ];
      session.terminal.out(session.json ? JSON.stringify({ checks }) : formatChecks(checks));
      if (hasFailure(checks)) session.setStatus(EXIT.failed);
    });
}

export async function selfTestChecks(stateDirectory: string): Promise<Check[]> {
  if (!isSystemNode(stateDirectory)) return [];
  return (await runSelfTest(stateDirectory)).results.map(checkOf);
}

export const formatChecks = (checks: readonly Check[]): string =>
  checks
    .flatMap(({ outcome, text, fix }) => [
      `${outcome.padEnd(8)}${text}`,
      ...(fix ? [`        fix: ${fix}`] : []),
    ])
    .map(plain)
    .join("\n");

function agentFailure(error: unknown, signal: AbortSignal): Check[] {
  if (signal.aborted || !(error instanceof CliError)) throw error;
  return [failed(error.message, "see systemctl status mirrorfarm")];
}

/** Retries while a new agent starts. Its time to connect to its peers begins with its first answer. */
export async function checkNewAgent(
  agent: Pick<LocalAgent, "checkPorts">,
  terminal: Pick<Terminal, "signal" | "nowMs">,
): Promise<Check[]> {
  const startDeadlineMs = terminal.nowMs() + AGENT_START_MS_MAX;
  let connectDeadlineMs: number | undefined;
  for (;;) {
    let checks: Check[];
    try {
      checks = await agent.checkPorts();
      connectDeadlineMs ??= terminal.nowMs() + CONNECT_MS_MAX;
    } catch (error) {
      checks = agentFailure(error, terminal.signal);
    }
    const isOverdue = terminal.nowMs() >= (connectDeadlineMs ?? startDeadlineMs);
    if (!hasFailure(checks) || isOverdue) return checks;
    await pause(POLL_MS, terminal.signal);
  }
}
