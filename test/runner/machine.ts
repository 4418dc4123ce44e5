/** The jobs that a machine cannot run, and the advice for running them. Pure. */
import { matchesGlob } from "node:path";
import type { Job } from "./job.ts";

export type Machine = {
  readonly isLinux: boolean;
  readonly isPrivileged: boolean;
  /** Set for a root without its usual capabilities. */
  readonly rootLacks: string | null;
};

/** Unit tests that use Linux's system calls, /proc, GNU tools or further loopback addresses. */
const LINUX_UNIT_TESTS = [
  "{node-agent,packaging,infra/terraform,test/bench}/**",
  "test/{machine-scripts,ready-checks,recovery-target,release-checkout,unit-claims}.test.ts",
  "command/{module/change-paths,help/completion,cloud/create-cluster}.test.ts",
  "functions/{addresses/drivers/local-proxy/proxy,operations/jobs/kinds/upgrade/old-nodes}.test.ts",
];

export function lackOf({ stage, file }: Job, machine: Machine): "Linux" | "root" | null {
  if (machine.isLinux) return stage.needsRoot && !machine.isPrivileged ? "root" : null;
  if (["unit", "integration"].includes(stage.name))
    return LINUX_UNIT_TESTS.some((glob) => matchesGlob(file, glob)) ? "Linux" : null;
  return ["check", "sim"].includes(stage.name) ? null : "Linux";
}

/** One entry for each stage, with the number of files if the others run. */
export function stagesNotRun(jobs: readonly Job[], machine: Machine): readonly string[] {
  return [...Map.groupBy(jobs, ({ stage }) => stage.name)].flatMap(([stage, own]) => {
    const lacks = own.flatMap((job) => lackOf(job, machine) ?? []);
    const files = `${lacks.length} ${lacks.length === 1 ? "file" : "files"} of `;
    if (lacks.length === 0) return [];
    return `${lacks.length < own.length ? files : ""}${stage} (needs ${lacks[0]})`;
  });
}

/** The sentence that follows the list of gaps, or nothing. */
export function remedyFor(gaps: string, { isLinux, isPrivileged, rootLacks }: Machine): string {
  const container = "To run the rest, use the dev container in .devcontainer";
  if (!isLinux) return `. ${container}`;
  const stages = [...new Set(gaps.match(/\w+(?= \(needs root)/g))].join(" ");
  if (stages === "" || isPrivileged) return "";
  return rootLacks === null
    ? `. To run what needs root: sudo npm test -- ${stages}`
    : `. Root lacks ${rootLacks} here. ${container}`;
}
