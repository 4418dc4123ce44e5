/** `protect --cloud` around a job that could not roll back, with a fake control plane and cloud. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import * as protect from "../../protect/protect.ts";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { Session } from "../../shared/session.ts";
import * as deployment from "../deploy-project.ts";
import * as tools from "../deploy-tools.ts";
import * as sameProject from "../operate/same-project.ts";
import * as files from "../project-files.ts";
import * as outputs from "../stack-outputs.ts";
import * as unfinished from "../unfinished-cluster.ts";
import * as proposal from "./propose-pair.ts";
import { protectVm } from "./protect-vm.ts";
import * as runningJob from "./running-job.ts";
import * as takeover from "./takeover.ts";

const server = {
  ...{ id: "i-1", name: "web", address: "10.0.1.5", diskGbs: [8], balancers: [] },
  publicAddress: { host: "198.51.100.1" },
};
const CHOICES = { cloud: "aws", cluster: "web", modules: [{ name: "web" }], server } as never;
const driversWith = (origin?: object): object => ({
  modules: { web: { driver: "none", public: { driver: "aws-elastic-ip", origin } } },
});

const failedJob = (...steps: object[]): ReceivedJob =>
  ({ state: "failed", text: "failed", tasks: [{ steps }] }) as never;
const HANDOVER = { kind: "handover", state: "done", startedAtMs: 1 };
const undo = (kind: string, state: string): object => ({ kind, state, isUndo: true });
const KEPT_MODULE = failedJob(HANDOVER, undo("recall", "failed"));

const viewOf = (health: string, address = "confirmed", silent = false): object => ({
  ...{ id: "web", health, why: "see the nodes", address: { state: address } },
  nodes: [{ silent, report: { state: "ALONE" } }],
});

let directory: string;
let hasCluster: boolean;
let view: object | null;
let actions: unknown[];
let printed: string[];

const found = async <T>(value: T | null | false): Promise<T> =>
  value || Promise.reject(new CliError(EXIT.notFound, "not found"));
const settings = { addressDriver: "by-module", addressSettings: driversWith({ interface: "eni" }) };
const api = {
  snapshot: () => found(hasCluster && { cluster: { settings }, modules: view ? [view] : [] }),
  module: () => found(view),
  async call(route: unknown, { body }: { body: { addressSettings: object } }): Promise<void> {
    if (route === clusterApi.configure) actions.push(body.addressSettings);
  },
};
const print = (text: string): void => void printed.push(text);
const terminal = { out: print, err: print, signal: new AbortController().signal };
const session = { terminal, api: () => api, stepIn: () => session } as unknown as Session;

const run = (): Promise<void> => protectVm(session, [], {} as never);

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "protect-vm-"));
  [hasCluster, view, actions, printed] = [true, null, [], []];
  vi.spyOn(takeover, "readTakeover").mockResolvedValue({
    ...{ session, directory, cloud: "aws", cluster: "web", module: "web" },
    ...{ found: { server }, options: {} },
    vmCloud: { stopVm: async () => void actions.push("stop"), restartCommands: () => [] },
  } as never);
  vi.spyOn(files, "readChoices").mockReturnValue(CHOICES);
  vi.spyOn(files, "updateControlPlane").mockReturnValue();
  vi.spyOn(sameProject, "requireSameProject").mockResolvedValue(undefined as never);
  vi.spyOn(runningJob, "newestJob").mockResolvedValue(KEPT_MODULE);
  vi.spyOn(tools, "toolFor").mockReturnValue({ plan: async () => {} } as never);
  vi.spyOn(deployment, "requireOwnStack").mockResolvedValue();
  vi.spyOn(deployment, "deploy").mockImplementation(async () => `${actions.push("deploy")}`);
  vi.spyOn(outputs, "registrationsIn").mockReturnValue([]);
});

afterEach(() => {
  vi.restoreAllMocks();
  rmSync(directory, { recursive: true });
});

test("once the kept machine is Protected, a repetition only removes the origin and stops the VM", async () => {
  view = viewOf("Protected");
  await run();
  expect(actions).toEqual([driversWith(), "stop"]);
  expect(printed.at(-1)).toMatch(/^web serves\.\n/);
});

test.each([
  ["is not Protected", viewOf("Unprotected")],
  ["lacks the public address", viewOf("Protected", "requested")],
  ["has no reporting primary", viewOf("Protected", "confirmed", true)],
])("if the kept machine %s, a repetition changes nothing", async (_, kept) => {
  view = kept;
  await expect(run()).rejects.toThrow("the VM web is left as it is");
  expect(actions).toEqual([]);
});

/** A first run, whose job ends as `job`. Returns whether the command may delete the new nodes. */
async function failFirstRun(job: ReceivedJob, left: object | null): Promise<boolean> {
  hasCluster = false;
  vi.spyOn(runningJob, "newestJob").mockResolvedValue(undefined);
  vi.spyOn(deployment, "isUndeployed").mockResolvedValue(true);
  vi.spyOn(proposal, "proposePair").mockResolvedValue(CHOICES);
  const removal = vi.spyOn(unfinished, "removeUnfinished").mockResolvedValue(false);
  vi.spyOn(protect, "protectOnNodes").mockImplementation(async (_session, _units, { cloudVm }) => {
    cloudVm?.onJob(undefined);
    view = left;
    cloudVm?.onJob(job);
    throw new CliError(EXIT.failed, "web is not protected");
  });
  await expect(run()).rejects.toThrow("web is not protected");
  expect(actions).toEqual(["deploy"]);
  return removal.mock.lastCall?.[4].has("started") === false;
}

test.each([
  ["has kept the module", KEPT_MODULE, viewOf("Unprotected")],
  ["could not copy the files back", failedJob(HANDOVER, undo("restore", "failed")), null],
])("after a rollback that %s, deleting the nodes is not offered", async (_, job, left) => {
  expect(await failFirstRun(job, left)).toBe(false);
  expect(printed.at(-1)).toContain("may have the newest data");
  expect(printed.join()).not.toContain("cluster destroy");
});

test.each([
  ["before the handover", failedJob({ kind: "handover" }, undo("restore", "failed")), true],
  ["with a complete rollback", failedJob(HANDOVER, undo("restore", "done")), false],
])("after a failure %s, the command names cluster destroy", async (_, job, mayDelete) => {
  expect(await failFirstRun(job, null)).toBe(mayDelete);
  expect(printed.at(-1)).toContain("give up with: mirrorfarm cluster destroy web");
});

test("a repetition that is refused after a failed copy back does not name cluster destroy", async () => {
  const job = failedJob(HANDOVER, undo("restore", "failed"));
  vi.spyOn(runningJob, "newestJob").mockResolvedValue(job);
  const blocker = new CliError(EXIT.refused, "node1 already has root.img");
  vi.spyOn(protect, "protectOnNodes").mockRejectedValue(blocker);
  await expect(run()).rejects.toThrow(blocker);
  expect(printed.at(-1)).toContain("may have the newest data");
});
