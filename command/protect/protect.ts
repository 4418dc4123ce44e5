import type { Endpoint } from "#model/contract/cluster/configuration.ts";
import type { ReceivedJob } from "#model/contract/jobs/received-jobs.ts";
import {
  type PlanFinding,
  PlanRequest,
  type ProtectionPlan,
} from "#model/contract/protect/protect.ts";
import { inspectionApi } from "#model/contract/routes/inspection.ts";
import { protectApi } from "#model/contract/routes/job.ts";
import { planConsequences } from "#model/jobs/protect-text.ts";
import { withVirtualIp } from "#model/machine/adoption/plan-machine.ts";
import { syncModeOf } from "#model/protect/plan-lines.ts";
import { endpointLine } from "../cloud/address/describe-addresses.ts";
import { type AddressOptions, otherLosses, parseAddressOptions } from "../cloud/address/options.ts";
import { noteRemainingAddress } from "../cloud/address/remaining-address.ts";
import { awaitSource } from "../machine/await-source.ts";
import { type MachineOptions, machineRequest } from "../machine/machine-request.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { waitForFirstReports } from "../shared/first-reports.ts";
import { followJob } from "../shared/follow-job.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";
import { publicAddressHint } from "./public-address-hint.ts";
import { blockerText, renderPlan, wrap } from "./render-plan.ts";
import { writeVendorModule } from "./vendor-module.ts";

export type ProtectOptions = AddressOptions &
  MachineOptions & {
    readonly cloudAddress?: boolean;
    readonly vip?: string;
    readonly name?: string;
    readonly nodes?: string;
    readonly add?: readonly string[];
    readonly exclude?: readonly string[];
    readonly generic?: boolean;
    readonly sync?: string;
    readonly verbose?: boolean;
    readonly dryRun?: boolean;
    readonly yes?: boolean;
    readonly wait: boolean;
    readonly timeout?: number;
    readonly output?: string;
    readonly cancel?: string;
    /** `from` is a cloud VM, whose pair the operator has confirmed. `onJob` gets no job just before its start. */
    readonly cloudVm?: { onJob(job: ReceivedJob | undefined): void };
  };

/** With one of these, the rest of the plan is meaningless. The first one found is reported. */
const DECISIVE_BLOCKERS = ["already-protected", "runs-on-both"];
/** These concern only this cluster, so they do not affect a module for others. */
const SITE_BLOCKERS = [
  "account-in-use",
  "disk-full",
  "name-taken",
  "package-missing",
  "path-differs",
  "vip-unusable",
];

export async function protectOnNodes(
  session: Session,
  units: readonly string[],
  options: ProtectOptions,
): Promise<void> {
  const { terminal } = session;
  if (options.cancel !== undefined) {
    if (units.length > 0) throw new CliError(EXIT.usage, "--cancel takes no units");
    return await cancelProtection(session, options.cancel, options);
  }
  const request = planRequest(units, options);
  const wanted = parseAddressOptions(options, options.cloudAddress === true);
  const api = session.api();
  await waitForFirstReports(session);
  const { from, node = request.nodes?.[0] } = options;
  if (from !== undefined)
    await awaitSource(session, { address: from, node, isCloudVm: request.machine?.isCloudVm });
  terminal.err(`Inspecting ${options.machine ? (from ?? node) : units.join(", ")}`);
  let plan = await api.call(inspectionApi.plan, { body: request });
  const print = (
    job: ReceivedJob | null,
    [endpoint, publicEndpoint]: readonly Endpoint[] = [],
  ): void => {
    if (session.json) terminal.out(JSON.stringify({ plan, job, endpoint, publicEndpoint }));
  };
  const blockers = blockersOf(plan, options);
  const { routedAddress } = wanted;
  const shown = plan.machine && routedAddress ? withVirtualIp(plan, routedAddress) : plan;
  // The operator must see the plan that the prompt refers to, also with --json.
  if (!blockers.some(({ code }) => DECISIVE_BLOCKERS.includes(code)))
    (session.json ? terminal.err : terminal.out)(renderPlan(shown, options.verbose === true));
  if (!options.cloudAddress && from === undefined && options.output === undefined) {
    const hint = publicAddressHint(await api.snapshot(), plan);
    if (hint !== null) terminal.err(wrap(hint, "warning: "));
  }
  if (blockers.length > 0) {
    print(null);
    throw new CliError(EXIT.refused, blockers.map(blockerText).join("\n"));
  }
  if (options.output !== undefined) return await writeVendorModule(session, plan, options.output);
  const timeoutMs = options.timeout;
  await api.call(protectApi.start, { body: { plan, timeoutMs, dryRun: true } });
  const address = options.cloudAddress
    ? await (await import("./cloud-address.ts")).proposeAddress(session, plan, wanted)
    : null;
  for (const line of planConsequences(plan)) terminal.err(wrap(line));
  if (options.dryRun) {
    terminal.err("Dry run: nothing has been changed.");
    return print(null);
  }
  const isConfirmed = options.yes || (options.cloudVm && plan.warnings.length === 0);
  if (!isConfirmed) plan = await confirm(session, plan, address !== null);
  plan = address?.adapt(plan) ?? plan;
  const runJob = async (endpoints: readonly Endpoint[] = []): Promise<void> => {
    options.cloudVm?.onJob(undefined);
    const started = await api.call(protectApi.start, { body: { plan, timeoutMs } });
    const job = await followProtection(session, started, options);
    options.cloudVm?.onJob(job);
    const hasFailed = job.state !== "done" && job.state !== "running";
    print(job, hasFailed ? [] : endpoints);
    if (hasFailed)
      throw new CliError(EXIT.failed, plain(`${plan.name} is not protected. ${job.text}`));
    if (job.state === "running" && address !== null)
      terminal.err(`If the job rolls back, run ${address.destroyCommand}`);
    if (session.json || (options.cloudVm && job.state === "done")) return;
    terminal.out(resultLine(job));
    for (const endpoint of endpoints) terminal.out(endpointLine(endpoint));
  };
  await (address === null ? runJob() : address.createFor(runJob));
}

function blockersOf({ blockers }: ProtectionPlan, { output }: ProtectOptions): PlanFinding[] {
  const [decisive] = DECISIVE_BLOCKERS.flatMap((code) =>
    blockers.filter((one) => one.code === code),
  );
  if (decisive !== undefined) return [decisive];
  return blockers.filter(({ code }) => output === undefined || !SITE_BLOCKERS.includes(code));
}

const resultLine = ({ id, state, text }: ReceivedJob): string =>
  state === "running" ? `Follow the job with mirrorfarm job ${id} --wait` : plain(text);

export function planRequest(units: readonly string[], options: ProtectOptions): PlanRequest {
  const machine = machineRequest(units, { ...options, accept: otherLosses(options) });
  if (units.length === 0 && machine === undefined) {
    const example = "for example: mirrorfarm protect --machine --from 10.0.0.5";
    throw new CliError(EXIT.usage, "name a server, or the application's systemd units", example);
  }
  const { vip, name, node: dataFrom, add, exclude, generic, sync } = options;
  const nodes = options.nodes?.split(",");
  const request = { units, machine, vip, name, dataFrom, nodes, add, exclude, generic, sync };
  const parsed = PlanRequest.safeParse(request, { reportInput: true });
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const field = String(issue?.path.findLast((key) => typeof key === "string"));
  const subject = { units: "unit", dataFrom: "--node", sizeBytes: "--size" }[field] ?? `--${field}`;
  throw new CliError(EXIT.usage, plain(`invalid ${subject} "${issue?.input}": ${issue?.message}`));
}

/** Returns the plan with the mode that the operator has chosen. */
async function confirm(
  { terminal }: Session,
  plan: ProtectionPlan,
  hasCloudAddress: boolean,
): Promise<ProtectionPlan> {
  if (!terminal.isInteractive) {
    const text = "confirmation required, but the terminal is not interactive";
    throw new CliError(EXIT.usage, text, "add --yes");
  }
  const agrees = async (question: string): Promise<boolean> =>
    /^y(es)?$/iu.test((await terminal.ask(`${question} [y/N] `)).trim());
  const isOpen = plan.values["sync"] === undefined && syncModeOf(plan) === "write";
  const usesDisk = isOpen && (await agrees("Use the recommended mode disk instead of write?"));
  const action = hasCloudAddress ? "Create the cloud address, and protect" : "Protect";
  if (!(await agrees(`${action} ${plan.name}?`)))
    throw new CliError(EXIT.failed, "not confirmed: no changes made");
  return usesDisk ? { ...plan, values: { ...plan.values, sync: "disk" } } : plan;
}

export async function followProtection(
  session: Session,
  job: ReceivedJob,
  { wait }: Pick<ProtectOptions, "wait">,
): Promise<ReceivedJob> {
  try {
    return await followJob(session, job, { wait, timeout: Number.POSITIVE_INFINITY });
  } catch (cause) {
    if (!(cause instanceof CliError) || cause.status !== EXIT.interrupted) throw cause;
    const remedy = `${cause.remedy}, or roll back with mirrorfarm protect --cancel ${job.id}`;
    throw new CliError(cause.status, cause.message, remedy);
  }
}

/** Succeeds if the rollback is complete. */
export async function cancelProtection(
  session: Session,
  id: string,
  options: Pick<ProtectOptions, "wait">,
): Promise<void> {
  const cancelled = await session.api().call(protectApi.cancel, { id });
  const job = await followProtection(session, cancelled, options);
  const steps = job.tasks.flatMap((task) => task.steps);
  if (job.state === "done" || steps.some(({ isUndo, state }) => isUndo && state === "failed"))
    session.setStatus(EXIT.failed);
  session.terminal.out(session.json ? JSON.stringify({ job }) : resultLine(job));
  if (job.state !== "done") return await noteRemainingAddress(session, job.subject);
  session.terminal.err(
    `It was too late to roll back. To remove the protection, run mirrorfarm module uninstall ${plain(job.subject)}`,
  );
}
