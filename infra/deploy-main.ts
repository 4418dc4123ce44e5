/** `mirrorfarm deploy`: checks the account, bootstraps it, runs the AWS CDK CLI and logs in. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Argument, Command, Option } from "commander";
import * as z from "zod/mini";
import { parseJsonFile } from "#model/module-file/decode-text.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { AwsAccount } from "../command/cloud/aws-account.ts";
import { fail } from "../command/launch.ts";
import { ROOT } from "../command/programs.ts";
import { CliError } from "../command/shared/exit.ts";
import { NEW_ACCOUNT_CONCURRENCY } from "../functions/hosts/lambda/environment.ts";
import { provideConstructs, runCdk } from "./deploy/cdk.ts";
import { checkAccount } from "./deploy/checks.ts";
import { logIn } from "./deploy/first-login.ts";
import { checkProject, clearFailedProject } from "./deploy/project-checks.ts";

/** In a checkout, and in the npm package. */
const INSTALLATIONS = [
  { app: join(ROOT, "infra/app.ts"), library: join(ROOT, "infra/npm/index.ts") },
  { app: join(ROOT, "../cdk/app.js"), library: join(ROOT, "../cdk/index.js") },
];
const PROJECT_FILE = "mirrorfarm.json";
/** The project of `protect --cloud-address`, whose stack is named after its control plane. */
const ADDRESSES_FILE = "addresses.json";
const Region = z.string().check(z.regex(/^[a-z-]+-\d+$/));
const Settings = z.object({
  name: z.optional(z.string()),
  region: z.optional(Region),
  replicated: z.optional(z.object({ replicas: z.array(Region) })),
  voteConcurrency: z.optional(z.number()),
  lambdaConcurrency: z.optional(z.number()),
});

interface Options {
  readonly config?: string;
  readonly project?: string;
  readonly checks: boolean;
  readonly login: boolean;
}

/** Null for an invalid file, which the CDK app reports in full. */
function readSettings(file: string): z.infer<typeof Settings> | null {
  try {
    return existsSync(file) ? Settings.parse(parseJsonFile(readFileSync(file))) : {};
  } catch {
    return null;
  }
}

function cdkOption(cdkArgs: readonly string[], ...names: string[]): string | undefined {
  const words = cdkArgs.flatMap((word) => /^(-[\w-]+)=(.*)$/.exec(word)?.slice(1) ?? word);
  return words.find((_, index) => names.includes(words[index - 1] ?? ""));
}

/** Returns the CDK options that select the app. */
function selectApp({ config, project }: Options, tempDirectory: string): string[] {
  const installation = INSTALLATIONS.find(({ app }) => existsSync(app));
  if (installation === undefined) {
    fail("this installation has no CDK app: install the mirrorfarm npm package and deploy with it");
  }
  if (config !== undefined) {
    if (!existsSync(config)) fail(`--config ${config}: no such file`, 2);
    process.env["MIRRORFARM_DEPLOYMENT"] = resolve(config);
  }
  if (project === undefined) return ["--app", `node "${installation.app}"`];
  const has = (name: string): boolean => existsSync(join(project, name));
  if (!has("cdk.json") || !(has(PROJECT_FILE) || has(ADDRESSES_FILE))) {
    fail(`--project ${project}: not a directory of mirrorfarm cluster create --cloud aws`, 2);
  }
  process.chdir(project);
  provideConstructs(installation.library, tempDirectory);
  return [];
}

/** The CDK demands a selection when an app has two stacks, and refuses `--all` beside a stack's name. */
function selectBothStacks(
  action: string,
  cdkArgs: readonly string[],
  name = "mirrorfarm",
): string[] {
  const selectors = ["--all", "*", name, `${name}-second-region`];
  const hasSelection = cdkArgs.some(
    (word, index) => selectors.includes(word) && cdkArgs[index - 1] !== "--profile",
  );
  return ["deploy", "destroy"].includes(action) && !hasSelection ? ["--all"] : [];
}

async function deploy(action: string, cdkArgs: readonly string[], options: Options): Promise<void> {
  const tempDirectory = mkdtempSync(join(tmpdir(), "mirrorfarm-deploy-"));
  process.once("exit", () => rmSync(tempDirectory, { recursive: true, force: true }));
  const app = selectApp(options, tempDirectory);
  const isProject = options.project !== undefined;
  const isCluster = isProject && existsSync(PROJECT_FILE);
  const projectFile = isCluster ? PROJECT_FILE : ADDRESSES_FILE;
  const settings = readSettings(
    isProject ? projectFile : (process.env["MIRRORFARM_DEPLOYMENT"] ?? "deployment.json"),
  );
  const secondRegion = settings?.replicated?.replicas[0];
  if (secondRegion !== undefined) app.push(...selectBothStacks(action, cdkArgs, settings?.name));
  const needsAccount = action === "deploy" || (isCluster && action === "destroy");
  if (!needsAccount || settings === null) return runCdk(action, [...app, ...cdkArgs]);
  const profile = cdkOption(cdkArgs, "--profile");
  const account = await AwsAccount.open(settings.region ?? cdkOption(cdkArgs, "--region"), profile);
  const concurrency = isProject ? null : (settings.lambdaConcurrency ?? NEW_ACCOUNT_CONCURRENCY);
  if (isCluster) await checkProject(PROJECT_FILE, action, options.checks ? account : null);
  if (options.checks && action === "deploy") {
    const regions = [account];
    if (secondRegion !== undefined) regions.push(await AwsAccount.open(secondRegion, profile));
    const targets: string[] = [];
    for (const regional of regions) {
      const checked = await checkAccount(
        regional,
        concurrency,
        console.error,
        settings.voteConcurrency,
      );
      if (checked.needsBootstrap) targets.push(`aws://${await regional.id()}/${regional.region}`);
    }
    for (const target of targets) {
      await runCdk("bootstrap", [target, ...(profile === undefined ? [] : ["--profile", profile])]);
    }
  }
  if (isCluster && action === "deploy")
    return runCdk(action, [...app, ...cdkArgs], () =>
      clearFailedProject(PROJECT_FILE, account.region, profile),
    );
  // A pipeline needs no key, and its log must not show the first admin's link.
  if (isProject || !options.login || process.env["CI"]) return runCdk(action, [...app, ...cdkArgs]);
  const outputsOption = cdkOption(cdkArgs, "--outputs-file", "-O");
  const outputs = outputsOption ?? join(tempDirectory, "outputs.json");
  await runCdk(action, [
    ...app,
    ...(outputsOption === undefined ? ["--outputs-file", outputs] : []),
    ...cdkArgs,
  ]);
  await logIn(account, outputs).catch((error: unknown) => {
    console.error(
      `warning: cannot log in: ${describeError(error)} (repeat this command, or run the one in the Welcome output)`,
    );
  });
}

const args = process.argv.slice(2);
const separator = args.includes("--") ? args.indexOf("--") : args.length;
await new Command("mirrorfarm deploy")
  .description("Deploy the control plane to AWS, bootstrapping the account if needed, and log in.")
  .usage("[action] [options] [-- CDK options]")
  .addArgument(
    new Argument("[action]", "the CDK command")
      .choices(["bootstrap", "synth", "diff", "deploy", "destroy"])
      .default("deploy"),
  )
  .option("--config <file>", "deployment settings (default: deployment.json, if present)")
  .addOption(
    new Option("--project <directory>", "act on the CDK app of a cluster instead").conflicts(
      "config",
    ),
  )
  .option("--no-checks", "skip the checks of credentials and quota, and the bootstrap")
  .option("--no-login", "do not log in or print the console's link (default if CI is set)")
  .showHelpAfterError("(CDK options follow --, as in: mirrorfarm deploy -- --profile prod)")
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .action((action: string, options: Options) => deploy(action, args.slice(separator + 1), options))
  .parseAsync(args.slice(0, separator), { from: "user" })
  .catch((error: unknown) => {
    if (error instanceof CliError) fail(`${error.message}: ${error.remedy}`, error.status);
    fail(error instanceof Error ? error.message : String(error));
  });
