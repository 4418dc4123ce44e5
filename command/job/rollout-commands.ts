import { basename, resolve } from "node:path";
import { type Command, Option } from "commander";
import { ARCHIVE_BYTES_MAX } from "#model/contract/cluster/configuration.ts";
import { ModuleName } from "#model/contract/common.ts";
import { ROLLOUT_WATCH_MS } from "#model/contract/jobs/jobs.ts";
import { rolloutApi } from "#model/contract/routes/job.ts";
import { readModule } from "../module/module-source.ts";
import { type ValueOptions, valuesFromOptions, withValueOptions } from "../module/module-values.ts";
import type { Api } from "../shared/api.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { withJobOptions } from "../shared/follow-job.ts";
import { durationOption } from "../shared/options.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { cancelJob } from "./cancel-job.ts";
import { type ClusterOptions, chooseClusters, withWaveOptions } from "./choose-clusters.ts";
import { listJobs } from "./job-list.ts";
import { runParts, START_MS_MAX } from "./job-parts.ts";

type StartOptions = ClusterOptions &
  ValueOptions & {
    readonly name?: string;
    readonly pending?: boolean;
    readonly watch: number;
  };

export function addRolloutCommands(program: Command, session: Session): void {
  const rollout = program
    .command("rollout")
    .description("roll out a module version to several clusters, starting with a canary");
  const command = withValueOptions(withJobOptions(rollout.command("start [file]")))
    .description(
      "roll out a .safe file, a folder or only values; stop and roll back if a cluster degrades",
    )
    .option("--name <name>", "module name (default: the file's name)")
    .addOption(
      new Option("--pending", "apply the version that is pending in each cluster").conflicts([
        "set",
        "values",
      ]),
    )
    .option("--clusters <names>", "comma-separated clusters, in order")
    .option("--all", "every cluster that has the module");
  withWaveOptions(command, "update")
    .option(
      "--watch <time>",
      "how long each cluster must stay healthy",
      durationOption,
      ROLLOUT_WATCH_MS,
    )
    .action((file: string | undefined, options: StartOptions) => start(session, file, options));
  rollout
    .command("cancel <id>")
    .description("cancel a rollout; clusters in progress finish or roll back")
    .action((id: string) => cancelJob(session, id, "rollout"));
  rollout
    .command("ls")
    .description("list the rollouts, newest first")
    .action(() => listJobs(session, "rollout"));
}

async function start(
  session: Session,
  file: string | undefined,
  options: StartOptions,
): Promise<void> {
  const given = await valuesFromOptions(options);
  const { pending } = options;
  if (pending && (file !== undefined || options.name === undefined))
    throw new CliError(EXIT.usage, "--pending takes --name MODULE, and no file");
  if (!pending && file === undefined && (given.size === 0 || options.name === undefined))
    throw new CliError(EXIT.usage, "specify a file, or --name MODULE with --set NAME=VALUE");
  const module = options.name ?? basename(resolve(file ?? "")).replace(/\.safe$/i, "");
  if (!ModuleName.safeParse(module).success) {
    const remedy = "give the installed module's name with --name";
    throw new CliError(EXIT.usage, plain(`invalid module name "${module}"`), remedy);
  }
  const parts = await chooseClusters(session, { module }, options);
  const values = given.size === 0 ? undefined : Object.fromEntries(given);
  const { batch, watch: watchMs, dryRun, now: ignoreWindows } = options;
  await runParts(session, parts, options, async (clusters) => {
    const canary = session.api(clusters[0]);
    const pieces = file === undefined ? undefined : await upload(canary, file);
    const body = {
      module,
      clusters,
      pieces,
      values,
      pending,
      batch,
      watchMs,
      dryRun,
      ignoreWindows,
    };
    return await canary.call(rolloutApi.start, { body }, START_MS_MAX);
  });
}

async function upload(canary: Api, file: string): Promise<string[]> {
  const archive = await readModule(file);
  if (archive.length === 0 || archive.length > ARCHIVE_BYTES_MAX) {
    const text = `${file} has ${archive.length} bytes: expected 1 to ${ARCHIVE_BYTES_MAX}`;
    throw new CliError(EXIT.usage, plain(text));
  }
  return (await canary.sendLeadingPieces(archive, 0)).pieces;
}
