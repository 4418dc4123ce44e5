import { Argument, type Command } from "commander";
import { TieBreaker } from "#model/contract/cluster/configuration.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { TIE_BREAKER_EFFECT, tieBreakerText } from "#model/states/tie-breaker.ts";
import type { Session } from "../shared/session.ts";

export function addTieBreakerCommand(cluster: Command, session: Session): void {
  cluster
    .command("tie-breaker")
    .description(
      "show or set whether a primary can outlast both its secondary and the control plane",
    )
    .addArgument(
      new Argument("[setting]", "auto is on, except in a cloud").choices(TieBreaker.options),
    )
    .action((setting: TieBreaker | undefined) => run(session, setting));
}

async function run(session: Session, wanted: TieBreaker | undefined): Promise<void> {
  const api = session.api();
  const { cluster } = await api.snapshot();
  const body = { tieBreaker: wanted, seenVersion: cluster.version };
  const { settings } = wanted ? await api.call(clusterApi.configure, { body }) : cluster;
  const { tieBreaker = "off" } = settings;
  session.terminal.out(
    session.json
      ? JSON.stringify({ tieBreaker })
      : `Tie-breaker: ${tieBreakerText(settings)}\n${TIE_BREAKER_EFFECT}`,
  );
}
