/** The test stages. Each but `check` is a Vitest project. */
import { globSync } from "node:fs";
import { availableParallelism } from "node:os";

export type Stage = {
  readonly name: string;
  /** `quick`: `npm test`. `system`: `npm run test:system`. `release`: neither the core nor the rotation. */
  readonly suite: "quick" | "system" | "release";
  readonly include: readonly string[];
  readonly exclude?: readonly string[];
  readonly testMsMax: number;
  readonly needsRoot: boolean;
  /**
   * Set for a stage that mostly computes. Such stages run one after another, at a low priority,
   * beside those that mostly wait for real leases.
   */
  readonly backgroundWorkers?: number;
  /** `--rounds N` raises the stage's counts, instead of repeating the stage. */
  readonly scalesWithRounds?: true;
};

/** The system tests that `npm test` runs: the mount, and a real failover watched in the browser. */
export const SMOKE = [
  "test/system/posix/serving.test.ts",
  "test/system/browser/playground.test.ts",
];
/** Tests beside the source that need real mounts, disks, processes or accounts, or that mock modules. */
const AGENT = [
  "node-agent/storage/{engine,process,restore,scratch}/*.test.ts",
  "node-agent/storage/{offline-changes/repair,repair/repair,resync/resync,verify/comparison}.test.ts",
  "node-agent/{storage/fuse/mounting,tasks/units/{accounts/account-ids,standby/install-entries}}.test.ts",
  "node-agent/tasks/{backup/*,machine/adoption/{copy-back,image-passes},units/standby/module-jobs}.test.ts",
  "node-agent/modules/{machine/{flusher,network/machine-network,runtime/runtime,standalone/run},mirror/data/data-gate}.test.ts",
  "node-agent/modules/lifecycle/application{,-evidence,-processes}.test.ts",
  "node-agent/{cluster/checks/port-check,guard/guard,platform/compiled-code/compiled-code}.test.ts",
  "{command/safekit/safekit,functions/local,packaging/client}.test.ts",
  "test/{cloud-address,flush-settings,foreign-paths,script-links,template-values}.test.ts",
];
/** Tests beside the source that compute for ten seconds or more on a slow machine, mostly whole commands and jobs. */
const INTEGRATION = [
  "command/{every-option,apply/{apply,drift,guide},cloud/{create-cluster,address/public/plan-public},job/fleet-jobs}.test.ts",
  "command/module/{authoring-commands,change-paths,discovered-values,interleaved-changes,module-change}.test.ts",
  "functions/api/{role-matrix,shares,viewer-secrets}.test.ts",
  "functions/operations/{alerts/fleet-alerts,drafts/drafts,jobs/jobs}.test.ts",
  "functions/operations/jobs/kinds/{protect/protect,upgrade/{install-template,upgrade}}.test.ts",
  "node-agent/storage/{resync/delta,stream/hostile-stream}.test.ts",
  "model/backup/timeline.test.ts",
];
/** They load the CDK, which would stay in the memory of a shared worker. */
const SYNTHESIS = ["infra/control-plane-stack.test.ts", "infra/cluster/*.test.ts"];
const UNIT = [
  "{model,functions,node-agent,console,infra,command,demo,packaging}/**/*.test.ts",
  "test/*.test.ts",
  "test/{runner,bench}/**/*.test.ts",
];

const stage = (name: string, testMinutesMax: number, options: Partial<Stage> = {}): Stage => ({
  name,
  suite: "system",
  include: [`test/system/${name}/**/*.test.ts`],
  testMsMax: testMinutesMax * 60_000,
  needsRoot: true,
  ...options,
});

export const STAGES: readonly Stage[] = [
  // Its only test is the `check` script of that file.
  stage("check", 0, {
    suite: "quick",
    include: ["package.json"],
    needsRoot: false,
    backgroundWorkers: 1,
  }),
  stage("unit", 1, {
    suite: "quick",
    include: UNIT,
    exclude: [...AGENT, ...INTEGRATION, ...SYNTHESIS],
    needsRoot: false,
    backgroundWorkers: Math.max(2, availableParallelism() - 1),
    scalesWithRounds: true,
  }),
  stage("smoke", 2, { suite: "quick", include: SMOKE, needsRoot: false }),
  // In these two stages, the limit only ends a hang. At a low priority, they get a tenth of a core.
  stage("integration", 10, {
    include: INTEGRATION,
    needsRoot: false,
    backgroundWorkers: 2,
    scalesWithRounds: true,
  }),
  stage("sim", 10, {
    include: ["test/simulation/**/*.test.ts"],
    needsRoot: false,
    backgroundWorkers: 2,
    scalesWithRounds: true,
  }),
  stage("posix", 2, { backgroundWorkers: 1, scalesWithRounds: true }),
  stage("contract", 3, {
    include: ["test/system/contract/**/*.test.ts", ...SYNTHESIS],
    needsRoot: false,
    backgroundWorkers: 2,
    scalesWithRounds: true,
  }),
  stage("outside", 5, { needsRoot: false, backgroundWorkers: 1 }),
  stage("browser", 2, { needsRoot: false, backgroundWorkers: 1 }),
  stage("install", 10, { backgroundWorkers: 1 }),
  stage("agent", 1, { include: AGENT, needsRoot: false }),
  stage("lab", 5),
  stage("faults", 5, { scalesWithRounds: true }),
  stage("drivers", 5, { scalesWithRounds: true }),
  stage("clouds", 15),
  stage("soak", 20),
  stage("systemd", 5),
  stage("operations", 5),
  stage("windows", 5, { suite: "release" }),
  stage("platforms", 30, { suite: "release", scalesWithRounds: true }),
];

export const filesOf = ({ include, exclude = [] }: Stage): readonly string[] =>
  globSync(include, { exclude }).toSorted();
