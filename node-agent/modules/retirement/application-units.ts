/** Finds the units and containers that run a module's application, to retire or reinstate them. */
import { existsSync } from "node:fs";
import type { ModuleConfig } from "#model/module/config.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import { runProgram, runToEnd } from "../../platform/exec-file.ts";
import { resolveSafely } from "../../platform/safe-path.ts";
import { hasSystemd, systemctl } from "../../platform/systemd/tools.ts";
import { unitsOf } from "../processes/fence.ts";
import { nodeNeed } from "../processes/node-units.ts";
import { findRelatedUnits } from "../processes/related-units.ts";
import { dependenciesOf, isRunning } from "../processes/unit-facts.ts";
import { unitsInScripts } from "../scripts/script-units.ts";
import { RetiredUnits } from "./retired-units.ts";

/** The units that the module's checkers and start scripts name. */
export function namedUnits(config: ModuleConfig, binDirectory: string): readonly string[] {
  const variables = Object.fromEntries(
    (config.user?.vars ?? []).map(({ name, value }) => [name, value]),
  );
  const started = unitsInScripts(binDirectory, ["start_prim", "start_both"], variables);
  return [...unitsOf(config), ...started].filter((unit) => !unit.includes("@."));
}

/** For a stopped module that claims no units. A unit that still runs is shared with the machine. */
export async function stoppedUnits(named: readonly string[]): Promise<readonly string[]> {
  if (!hasSystemd()) return named;
  const all = await findRelatedUnits(named);
  const shared = all
    .filter(({ relation, facts }) => relation === "listed" && isRunning(facts))
    .map(({ root }) => root);
  return all
    .filter(
      ({ root, facts }) =>
        !shared.includes(root) && facts.LoadState === "loaded" && nodeNeed(facts) === null,
    )
    .map(({ unit }) => dropInName(unit));
}

const dropInName = (unit: string): string => unit.replace("@*.", "@.");

export const replicatedPaths = (config: ModuleConfig): readonly string[] =>
  config.mode === "mirror" ? (config.rfs?.replicated ?? []).map(({ dir }) => dir) : [];

/** The claimed units that `services` neither include nor depend on. */
export async function unneededUnits(
  claimed: readonly string[],
  services: readonly string[],
): Promise<readonly string[]> {
  const needed = (await findRelatedUnits(services)).flatMap(({ unit, facts }) => [
    dropInName(unit),
    ...dependenciesOf(facts),
  ]);
  return claimed.filter((unit) => !needed.includes(unit));
}

/** Each ends in a slash. Another account's link must not select other applications' containers. */
export const mountPrefixes = (paths: readonly string[]): Promise<string[]> =>
  Promise.all(paths.map(async (path) => `${await resolveSafely(path).catch(() => path)}/`));

/** The stopped containers with a mount whose source matches one of the module's directories. */
async function stoppedContainers(
  engine: "podman" | "docker",
  config: ModuleConfig,
  matches: (source: string, directory: string) => boolean,
): Promise<readonly { id: string; policy: string }[]> {
  const directories = await mountPrefixes(replicatedPaths(config));
  const run = async (...args: string[]): Promise<string[]> =>
    (await runToEnd(engine, args)).stdout.split("\n").filter(Boolean);
  const ids = directories.length === 0 ? [] : await run("ps", "--all", "--quiet");
  if (ids.length === 0) return [];
  const format =
    "{{.Id}}|{{.HostConfig.RestartPolicy.Name}}|{{.State.Running}}{{range .Mounts}}|{{.Source}}{{end}}";
  const found: { id: string; policy: string }[] = [];
  for (const line of await run("container", "inspect", "--format", format, ...ids)) {
    const [id = "", policy = "", running, ...sources] = line.split("|");
    const mounted = running === "false" ? await mountPrefixes(sources) : [];
    if (mounted.some((source) => directories.some((path) => matches(source, path))))
      found.push({ id, policy });
  }
  return found;
}

/** The stopped containers that Podman would start at boot on the module's directories. */
export async function bootContainers(config: ModuleConfig): Promise<readonly string[]> {
  if (!existsSync("/var/lib/containers/storage")) return [];
  const overlaps = (a: string, b: string): boolean => a.startsWith(b) || b.startsWith(a);
  const all = await stoppedContainers("podman", config, overlaps);
  return all.filter(({ policy }) => policy === "always").map(({ id }) => id);
}

/** Docker itself starts its containers, so no unit's condition can hold one back. Returns notices. */
export async function clearDockerPolicies(config: ModuleConfig): Promise<readonly string[]> {
  // A request would start a daemon that is stopped.
  if (!existsSync("/run/docker.pid")) return [];
  const all = await stoppedContainers("docker", config, (source, path) => source.startsWith(path));
  const notices: string[] = [];
  for (const { id, policy } of all.filter((one) => !["", "no"].includes(one.policy))) {
    const name = id.slice(0, 12);
    const { error } = await runProgram("docker", ["update", "--restart=no", id]);
    notices.push(
      error === null
        ? `Docker no longer starts a container of this old copy. To undo this, run: docker update --restart=${policy} ${name}`
        : `Docker may start a container on this old copy. Run: docker update --restart=no ${name}`,
    );
  }
  return notices;
}

/** Fails without a running systemd, which then reads the drop-ins at boot. */
export async function reloadUnits(): Promise<void> {
  await systemctl.run(["daemon-reload"]);
}

/** Call it after `prestart`, whose claims then hold the units back on a node that does not serve. */
export async function reinstateUnits(
  moduleId: ModuleId,
  config: ModuleConfig,
  binDirectory: string,
): Promise<void> {
  const retired = new RetiredUnits();
  if (retired.isEmpty) return;
  const claimed = retired.claims("serving", moduleId).map(({ unit }) => unit);
  const related =
    claimed.length > 0 ? [] : await findRelatedUnits(namedUnits(config, binDirectory));
  const hasUnits = retired.reinstate([...claimed, ...related.map(({ unit }) => dropInName(unit))]);
  // A script may start units through a program such as pg_ctlcluster, which systemd would skip silently.
  const hasCopy = claimed.length === 0 && retired.reinstateCopy(replicatedPaths(config));
  if (hasUnits || hasCopy) await reloadUnits();
}
