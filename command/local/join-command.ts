import { type Command, Option } from "commander";
import { Sha256Hex } from "#model/contract/common.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { Result } from "#model/shared/result.ts";
import { hasFailure } from "../../node-agent/cluster/checks/check.ts";
import { checkHost } from "../../node-agent/cluster/checks/host-checks.ts";
import { findPlatform, parsePlatform } from "../../node-agent/cluster/cloud-events/find-cloud.ts";
import { ConfigurationStore } from "../../node-agent/cluster/configuration/configuration-store.ts";
import { checkStateFormat } from "../../node-agent/cluster/configuration/state-format.ts";
import { enrol } from "../../node-agent/cluster/enrolment/enrol.ts";
import type { EnrolError } from "../../node-agent/cluster/enrolment/first-contact.ts";
import { joinAttested } from "../../node-agent/cluster/enrolment/join-attested.ts";
import {
  loadIdentity,
  type NodeIdentity,
} from "../../node-agent/cluster/identity/identity-store.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { collectAddress, durationOption } from "../shared/options.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { adoptAgentProxy, requireAgentService, startAgentService } from "./agent-service.ts";
import { LocalAgent, localAgent } from "./local-agent.ts";
import { checkNewAgent, formatChecks, selfTestChecks } from "./node-check.ts";

const ENROL_EXIT = {
  badToken: EXIT.notAllowed,
  refused: EXIT.notAllowed,
  unreachable: EXIT.unreachable,
  wrongControlPlane: EXIT.notAllowed,
} as const;
/** The interval between attempts of `join --attest --wait`. */
const RETRY_MS = 5_000;

/** `join` authenticates with a token or with the cloud instance identity. */
export function addJoinCommand(program: Command, session: Session): void {
  program
    .command("join")
    .description("join this machine to a cluster")
    .requiredOption("--url <url>", "the control plane's agent endpoint (https://…)")
    .requiredOption("--node <name>", "this node's name")
    .option(
      "--token <token>",
      "join token from `token create` (default: MIRRORFARM_TOKEN or standard input)",
    )
    .option(
      "--attest <cloud>",
      "authenticate with the cloud instance identity instead of a token (auto, aws, azure, gcp)",
    )
    .option(
      "--ca <fingerprint>",
      "with --attest: SHA-256 CA fingerprint printed by the control plane",
    )
    .option(
      "--address <network=address>",
      "with --attest: this node's IP address on a network (repeatable)",
      collectAddress,
      {},
    )
    .option("--wait <time>", "with --attest: how long to keep retrying", durationOption, 0)
    .option("--force", "join even if this machine already belongs to a cluster")
    .addOption(
      new Option(
        "--recover",
        "move to a new control plane and keep the modules running (see `cluster recover`)",
      ).conflicts(["attest", "force", "start"]),
    )
    .option("--start", "also start the agent's service and check the ports to other nodes")
    .option("--no-checks", "skip the self-test and the checks of versions, clock and ports")
    .addHelpText("after", USER_DATA)
    .action((options: JoinOptions) => join(session, options));
}

const USER_DATA = `
Example for instance user data, with no secrets (authorize the instance with \`mirrorfarm node allow\`):
  mirrorfarm --cluster prod join --attest auto --url https://… --ca 3f9c… --node node1 --wait 10m`;

type JoinOptions = {
  readonly url: string;
  readonly node: string;
  readonly token?: string;
  readonly attest?: string;
  readonly ca?: string;
  readonly address: Readonly<Record<string, string>>;
  readonly wait: number;
  readonly start?: boolean;
  readonly checks: boolean;
  readonly force?: boolean;
  readonly recover?: boolean;
};

async function join(session: Session, options: JoinOptions): Promise<void> {
  const { terminal, stateDirectory } = session;
  const format = checkStateFormat(stateDirectory);
  if (!format.ok) throw new CliError(EXIT.conflict, format.error);
  if (options.recover) return await joinToRecover(session, options);
  if (options.start) requireAgentService(stateDirectory);
  const identity = await loadIdentity(stateDirectory);
  if (identity.ok && options.force !== true) {
    const { nodeId, clusterId } = identity.value;
    const message = `this machine is already node ${nodeId} of cluster ${clusterId}`;
    throw new CliError(
      EXIT.conflict,
      message,
      "use --force to join again with a new key, or mirrorfarm node check to repeat the checks; if its control plane is lost, run mirrorfarm cluster recover on the new one",
    );
  }
  if (options.checks) await checkBeforeJoin(session, options);
  const enrolled = await (options.attest === undefined
    ? joinByToken(session, options, identity.ok)
    : joinByCloud(session, options, options.attest));
  if (!enrolled.ok) {
    throw new CliError(ENROL_EXIT[enrolled.error.kind], enrolled.error.message);
  }
  const { clusterId, nodeId } = enrolled.value;
  terminal.out(
    session.json ? JSON.stringify({ clusterId, nodeId }) : `${nodeId} has joined ${clusterId}`,
  );
  // Configuration versions of the previous control plane cannot be compared with the new ones.
  if (identity.ok) new ConfigurationStore(stateDirectory).forget();
  if (options.start) await startAgent(session, options);
  else if (identity.ok) terminal.err("restart the agent to use the new key");
}

/** Without --start, failures are only reported: the machine may be prepared later. */
async function checkBeforeJoin(
  { terminal, stateDirectory }: Session,
  { url, start }: JoinOptions,
): Promise<void> {
  const all = [...(await checkHost(url)), ...(await selfTestChecks(stateDirectory))];
  const checks = all.filter(({ outcome }) => start || outcome !== "ok");
  if (checks.length > 0) terminal.err(formatChecks(checks));
  if (start && hasFailure(checks)) {
    throw new CliError(
      EXIT.refused,
      "not joined: a check failed",
      "fix it and run the same line again, or append --no-checks",
    );
  }
}

async function startAgent(session: Session, options: JoinOptions): Promise<void> {
  await startAgentService(session.environment);
  session.terminal.err("agent started");
  const checks = options.checks ? await checkNewAgent(localAgent(session), session.terminal) : [];
  if (checks.length > 0) session.terminal.err(formatChecks(checks));
  if (hasFailure(checks)) {
    throw new CliError(
      EXIT.failed,
      `${options.node} has joined, but a check failed`,
      "fix it, then run mirrorfarm node check",
    );
  }
}

/** Offers alternatives to `--token`, because other users can see arguments with ps(1). */
const readToken = async (
  { terminal, environment, readInput }: Session,
  { token }: JoinOptions,
): Promise<string> =>
  token ??
  environment["MIRRORFARM_TOKEN"] ??
  (terminal.isInteractive ? await terminal.ask("Token: ") : await readInput());

async function joinByToken(
  session: Session,
  options: JoinOptions,
  hasNewKey: boolean,
): Promise<Result<NodeIdentity, EnrolError>> {
  const { stateDirectory } = session;
  const { url, node } = options;
  const token = await readToken(session, options);
  return enrol({ stateDirectory, controlPlaneUrl: url, token, nodeId: node, hasNewKey });
}

async function joinToRecover(session: Session, options: JoinOptions): Promise<void> {
  const { terminal, stateDirectory } = session;
  const identity = await loadIdentity(stateDirectory);
  if (!identity.ok) {
    const message = `no readable node identity in ${stateDirectory}`;
    const remedy =
      "run this line as root on the node; a new machine joins with mirrorfarm node replace";
    throw new CliError(EXIT.conflict, message, remedy);
  }
  const { clusterId, nodeId } = identity.value;
  if (nodeId !== options.node) {
    const message = `this machine is ${nodeId}, not ${options.node}`;
    throw new CliError(EXIT.conflict, message, `use the line for ${nodeId}`);
  }
  adoptAgentProxy(stateDirectory);
  // Loaded here, so that other commands start without the agent's client.
  const { recover } = await import("../../node-agent/cluster/enrolment/recover.ts");
  const moved = await recover(identity.value, {
    stateDirectory,
    controlPlaneUrl: options.url,
    token: await readToken(session, options),
    warn: (text) => terminal.err(`warning: ${text}`),
  });
  if (!moved.ok) throw new CliError(ENROL_EXIT[moved.error.kind], moved.error.message);
  await new LocalAgent(stateDirectory, terminal.signal).reloadIdentity().catch((error: unknown) => {
    terminal.err(`warning: the agent has not switched yet: ${describeError(error)}`);
    terminal.err("start or reload it: systemctl reload-or-restart mirrorfarm");
  });
  const text = `${nodeId} has joined ${clusterId} at ${moved.value.controlPlaneUrl}`;
  terminal.out(session.json ? JSON.stringify({ clusterId, nodeId }) : text);
}

/** Retries, because the VM may boot before `node allow` has run or the control plane is up. */
async function joinByCloud(
  { terminal, stateDirectory, cluster }: Session,
  { url, node, ca = "", address, wait }: JoinOptions,
  attest: string,
): Promise<Result<NodeIdentity, EnrolError>> {
  const caFingerprint = ca.replaceAll(":", "").toLowerCase();
  if (!Sha256Hex.safeParse(caFingerprint).success) {
    throw new CliError(
      EXIT.usage,
      "--attest needs --ca with the CA's SHA-256 fingerprint (64 hex digits)",
    );
  }
  if (cluster === null) throw new CliError(EXIT.usage, "--attest needs --cluster NAME");
  const setting = parsePlatform(attest);
  const source = setting === null ? null : findPlatform(setting);
  if (source === null) {
    throw new CliError(
      EXIT.usage,
      `--attest ${attest}: no matching cloud detected; use auto, aws, azure or gcp on a cloud instance, or join with --token`,
    );
  }
  const addresses = Object.keys(address).length === 0 ? {} : { addresses: address };
  const endsAtMs = performance.now() + wait;
  for (;;) {
    const joined = await joinAttested({
      stateDirectory,
      controlPlaneUrl: url,
      caFingerprint,
      source,
      ...addresses,
      clusterId: cluster,
      nodeId: node,
      signal: terminal.signal,
    });
    if (joined.ok || performance.now() + RETRY_MS > endsAtMs) return joined;
    terminal.err(`join failed, retrying: ${joined.error.message}`);
    await pause(RETRY_MS, terminal.signal);
  }
}
