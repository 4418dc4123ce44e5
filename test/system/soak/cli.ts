/** `npm run soak`: see "Soak test" in test/lab/README.md. */

import { execFileSync } from "node:child_process";
import { existsSync, globSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import { whyNoSite } from "../../site/site.ts";
import { ACTIONS } from "./actions.ts";
import { Soak, type SoakOptions } from "./soak.ts";
import { type Action, FAILOVER_METHODS } from "./step.ts";

const namesOf = (actions: readonly Action[]): string => actions.map(({ name }) => name).join(", ");

const integerFrom =
  (minimum: number) =>
  (text: string): number => {
    if (/^\d{1,9}$/.test(text) && Number(text) >= minimum) return Number(text);
    throw new InvalidArgumentError(`Use a whole number from ${minimum} to 999999999.`);
  };

function parseActions(text: string): readonly Action[] {
  return text.split(",").map((name) => {
    const action = ACTIONS.find((one) => one.name === name);
    if (action === undefined) throw new InvalidArgumentError(`Choose from ${namesOf(ACTIONS)}.`);
    return action;
  });
}

function parsePath(path: string): string {
  if (existsSync(path)) return resolve(path);
  throw new InvalidArgumentError("No such file or directory.");
}

function packageOf(checkout: string): string {
  const output = mkdtempSync(join(tmpdir(), "mirrorfarm-deb-"));
  process.on("exit", () => rmSync(output, { recursive: true }));
  const options = ["--format", "deb", "--arch", process.arch, "--output", output];
  execFileSync("npm", ["run", "package", "--", ...options], { cwd: checkout });
  return globSync(join(output, "*.deb")).join();
}

const program = new Command("npm run soak --")
  .description(
    "Runs PostgreSQL, MariaDB, a file store and a web farm under a seeded operator (needs root).",
  )
  .option("--seed <n>", "determines the operator's actions", integerFrom(0), 1)
  .option("--minutes <n>", "begin no step after this time", integerFrom(1), 20)
  .option("--steps <n>", "end after this many steps", integerFrom(1))
  .addOption(
    new Option("--actions <a,b>", `any of ${namesOf(ACTIONS)}`)
      .argParser(parseActions)
      .default(ACTIONS, "all"),
  )
  .addOption(
    new Option("--failover <method>", "how the secondary is tested after each step")
      .choices(FAILOVER_METHODS)
      .default("power-cut"),
  )
  .option("--upgrade", "begin with the last release ($PREVIOUS_DEB), and upgrade it under load")
  .option("--agent <checkout>", "run the package of another checkout", parsePath)
  .option("--root <directory>", "the nodes' root file system (default: the host's)", parsePath)
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .parse();

const missing = whyNoSite();
if (missing !== null) program.error(`cannot run the soak test: ${missing}`);

const { agent, ...options } = program.opts<SoakOptions & { agent?: string }>();
const soak = new Soak({ ...options, deb: agent && packageOf(agent) });
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => soak.interrupt());
try {
  const { steps, commits, rotations } = await soak.run();
  const counts = Object.entries(commits).map(([name, count]) => `${name} ${count}`);
  const unused = options.actions.filter(({ name }) => !steps.includes(name));
  if (unused.length > 0) console.log(`Actions not reached: ${namesOf(unused)}`);
  console.log(
    `PASSED: seed ${options.seed}, ${steps.length} steps, no commit lost (${counts.join(", ")}), ${rotations} snapshots rotated`,
  );
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  console.error(`Repeat: npm run soak -- ${process.argv.slice(2).join(" ")}`);
  process.exitCode = 1;
}
