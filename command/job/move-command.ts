import type { Command } from "commander";
import type { Move } from "#model/contract/cluster/configuration.ts";
import { jobApi } from "#model/contract/routes/job.ts";
import { mayHaveUnits, retiredNote } from "../module/remove-module.ts";
import { followJob, type JobOptions, showJob, withJobOptions } from "../shared/follow-job.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";

const PREFLIGHT_MS_MAX = 40_000;

/** Adds `move` below `module`, which must exist. */
export function addMoveCommand(program: Command, session: Session): void {
  const module = program.commands.find((command) => command.name() === "module") ?? program;
  const move = module
    .command("move <module>")
    .description("move a running mirror from one of its nodes to another node")
    .requiredOption("--from <node>", "the node that leaves the mirror and keeps its files")
    .requiredOption("--to <node>", "the node that becomes the secondary");
  withJobOptions(move).action(async (moduleId: string, options: JobOptions & Move) => {
    const { from, to, dryRun } = options;
    const input = { m: moduleId, body: { from, to, dryRun } };
    const started = await session.api().call(jobApi.move, input, PREFLIGHT_MS_MAX);
    for (const note of started.move?.notes ?? []) session.terminal.err(`note: ${plain(note)}`);
    const job = await followJob(session, started, options);
    showJob(session, job);
    if (job.state === "done" && !dryRun && (await mayHaveUnits(session, moduleId)))
      session.terminal.err(retiredNote(moduleId, from));
  });
}
