import { createHash } from "node:crypto";
import * as z from "zod/mini";
import { EnrolAnswer } from "#model/contract/access/enrolment.ts";
import { PUSH_TARGET } from "#model/contract/access/signature.ts";
import { TakeoverAnswer } from "#model/contract/agent/agent-run.ts";
import {
  type CommandResult,
  CommandResultsAnswer,
  NodeCommands,
} from "#model/contract/agent/commands.ts";
import type { QueryAnswer } from "#model/contract/agent/node-queries.ts";
import { type NodeReport, NodeReportAnswer } from "#model/contract/agent/report.ts";
import { VoteAnswerSchema } from "#model/contract/agent/votes.ts";
import {
  type ModuleEntry,
  NodeConfiguration,
  PIECE_BYTES_MAX,
  PIECES_MAX,
} from "#model/contract/cluster/configuration.ts";
import { agentApi } from "#model/contract/routes/agent.ts";
import { pathOf } from "#model/contract/routes/request.ts";
import { voteApi } from "#model/contract/routes/vote.ts";
import { redactedMessage } from "#model/diagnostics/redact.ts";
import type { AgentRun } from "#model/quorum/incumbent.ts";
import type { VoteAnswer, VoteRequest } from "#model/quorum/votes.ts";
import type { BootMs } from "#model/shared/ids.ts";
import { parseJson } from "#model/shared/parse-json.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { redact } from "../../platform/redaction.ts";
import type { NodeIdentity } from "../identity/identity-store.ts";
import { signingKey } from "../identity/node-signature.ts";
import { FailureRateLimit } from "./failure-rate-limit.ts";
import { VOTE_HEDGE_MS } from "./hedge.ts";
import type { HttpsCaller } from "./https-call.ts";
import { PollBackoff } from "./poll-backoff.ts";
import { PushListener, type PushOptions } from "./push-listener.ts";
import { Regions, type Send } from "./regions.ts";
import type { SecondRegionFile } from "./second-region-file.ts";
import {
  type CallFailure,
  type ClockOffset,
  type NodeCall,
  SignedCaller,
} from "./signed-caller.ts";

/**
 * The node's client of the control plane. A missing response is never a refusal: anything but a
 * valid answer to the same vote request leaves the outcome unknown, and the quorum core handles
 * that. Server and network failures are returned, never thrown.
 */
const VOTE_MS_MAX = 2_000;
const REJECTED_PAUSE_MS = 900;
const CALL_MS_MAX = 10_000;
const ARCHIVE_MS_MAX = 60_000;
/** Added to a long poll's wait to get its timeout. */
const LONG_POLL_SLACK_MS = 5_000;
/** The first Region's head start for reports and commands. */
const CALL_HEDGE_MS = 1_000;
/** Every nth report without events also checks that the second Region is reachable. */
const REPORTS_PER_CHECK = 10;

export type VoteOutcome =
  | { readonly kind: "answered"; readonly answer: VoteAnswer }
  /** The vote may have been granted. `needsOperator`: the control plane rejects this node. */
  | {
      readonly kind: "unknown";
      readonly detail: string;
      readonly needsOperator: boolean;
      /** The control plane was reached, and rejected the request before it came to a vote. */
      readonly isRejected: boolean;
    };

export type ClientPorts = {
  /** The wall clock, for request signatures. */
  readonly nowMs: () => number;
  /** The monotonic clock, for waits. */
  readonly bootMs: () => BootMs;
  /** 0..1 */
  readonly random: () => number;
  readonly secondRegionFile?: SecondRegionFile;
};

export class ControlPlaneClient {
  readonly #regions: Regions;
  readonly #signed: SignedCaller;
  #usesPublicCa: boolean;
  readonly #bootMs: () => BootMs;
  readonly #push: PushListener;
  readonly #voteRateLimit: FailureRateLimit;
  /** By module, so that the rejected votes of one module do not delay those of the others. */
  readonly #rejectedVotes = new Map<string, { outcome: VoteOutcome; untilMs: BootMs }>();
  readonly #configurationPolls = new PollBackoff();
  readonly #commandPolls = new PollBackoff();
  /** The configuration version that the last poll sent as `known`. */
  #knownVersion = 0;
  #reportSequence = 0;
  #onSecondMachine: ((reason: string) => void) | null = null;
  #onPushFailure: PushOptions["onFailure"] | null = null;

  constructor(identity: NodeIdentity, ports: ClientPorts) {
    const { nowMs, bootMs, random } = ports;
    this.#usesPublicCa = identity.usesPublicCa === true;
    const caPem = this.#usesPublicCa ? null : identity.caPem;
    this.#regions = new Regions(identity.controlPlaneUrl, caPem, ports.secondRegionFile);
    const { clusterId, nodeId, keyPem } = identity;
    const signer = { clusterId, nodeId, key: signingKey(keyPem) };
    this.#signed = new SignedCaller(signer, nowMs);
    this.#bootMs = bootMs;
    this.#voteRateLimit = new FailureRateLimit(bootMs, random);
    this.#push = new PushListener({
      agent: () => this.#regions.first.agent,
      headers: () => this.#signed.sign("GET", PUSH_TARGET, null),
      wake: () => {
        this.#configurationPolls.wake();
        this.#commandPolls.wake();
      },
      onFailure: (failure) => this.#onPushFailure?.(failure),
      random,
    });
  }

  /**
   * Identifies this agent in every later request. `onSecondMachine` is called whenever a request is
   * refused because another machine runs as this node.
   */
  identifyAs(run: () => AgentRun, onSecondMachine: (reason: string) => void): void {
    this.#signed.identifyAs(run);
    this.#onSecondMachine = onSecondMachine;
  }

  get hasSecondRegion(): boolean {
    return this.#regions.hasSecond;
  }

  watchRegions(onUnreachable: Regions["onUnreachable"]): void {
    this.#regions.onUnreachable = onUnreachable;
  }

  watchPush(onFailure: PushOptions["onFailure"]): void {
    this.#onPushFailure = onFailure;
  }

  /** Requests the node's identity from the machine that had it. Returns the new generation. */
  takeOver(
    run: AgentRun,
    stoppedInstanceId?: string,
  ): Promise<Result<TakeoverAnswer, CallFailure>> {
    const [path, timeoutMs] = [agentApi.takeover.path, CALL_MS_MAX];
    return this.#json(
      { method: "POST", path, json: { run, stoppedInstanceId }, timeoutMs },
      TakeoverAnswer,
    );
  }

  /** Server clock minus ours; null before the first report was answered. */
  get clockOffset(): ClockOffset | null {
    return this.#signed.clockOffset;
  }

  /** Sends one vote request. It is idempotent, so the same ID may be sent again at any time. */
  async ask(request: VoteRequest, timeoutMs: number = VOTE_MS_MAX): Promise<VoteOutcome> {
    const unknown = (detail: string, failure?: CallFailure): VoteOutcome => ({
      kind: "unknown",
      detail,
      needsOperator: failure?.kind === "notAllowed",
      isRejected: failure !== undefined && failure.kind !== "unknown",
    });
    const { moduleId } = request;
    const rejected = this.#rejectedVotes.get(moduleId);
    if (rejected !== undefined && this.#bootMs() < rejected.untilMs) return rejected.outcome;
    this.#rejectedVotes.delete(moduleId);
    if (!this.#voteRateLimit.mayTry)
      return unknown("backing off after repeated control plane failures");
    const path = pathOf(voteApi.request, { m: request.moduleId });
    const response = await this.#regions.call(
      (caller) =>
        this.#json({ method: "POST", path, json: request, timeoutMs }, VoteAnswerSchema, caller),
      VOTE_HEDGE_MS,
    );
    if (response.ok && response.value.requestId === request.id) {
      this.#voteRateLimit.noteSuccess();
      return { kind: "answered", answer: response.value };
    }
    if (!response.ok && response.error.kind !== "unknown") {
      const outcome = unknown(describeFailure(response.error), response.error);
      this.#rejectedVotes.set(moduleId, { outcome, untilMs: this.#bootMs() + REJECTED_PAUSE_MS });
      return outcome;
    }
    this.#voteRateLimit.noteFailure();
    if (response.ok) return unknown("the response does not match the request");
    return unknown(describeFailure(response.error));
  }

  /** Sends the node's full state and new events. Events have IDs, so a retry adds no duplicates. */
  async report(report: NodeReport): Promise<Result<NodeReportAnswer, CallFailure>> {
    const sentAtMs = this.#bootMs();
    const regions = this.#regions;
    const sequence = regions.hasSecond ? this.#reportSequence++ : undefined;
    const send: Send<NodeReportAnswer> = async (caller) => {
      const path = agentApi.report.path;
      const answer = await this.#postRedacted(
        path,
        { ...report, sequence },
        NodeReportAnswer,
        caller,
      );
      if (answer.ok && caller === regions.first) {
        this.#push.follow(answer.value.pushUrl);
        regions.learn(answer.value.secondRegionUrl ?? null);
      }
      return answer;
    };
    // A Region can respond while its queue is stalled, so both must be notified of a failover.
    const sendsToBothRegions =
      report.events.length > 0 ||
      regions.isSecondFailing ||
      (sequence ?? 0) % REPORTS_PER_CHECK === 0;
    const response = await regions.call(send, CALL_HEDGE_MS, sendsToBothRegions);
    if (response.ok) {
      const { serverTimeMs, configurationVersion, commandsWaiting } = response.value;
      this.#signed.noteServerTime(serverTimeMs, this.#bootMs() - sentAtMs);
      if (configurationVersion !== this.#knownVersion) this.#configurationPolls.wake();
      if (commandsWaiting > 0) this.#commandPolls.wake();
    }
    return response;
  }

  /** Long poll: resolves once the version differs from `known`, or after `waitMs`. */
  async configuration(
    known: number,
    waitMs: number,
    signal?: AbortSignal,
  ): Promise<Result<NodeConfiguration, CallFailure>> {
    const path = pathOf(agentApi.configuration, { query: { known, waitMs } });
    const timeoutMs = waitMs + LONG_POLL_SLACK_MS;
    const sentAtMs = this.#bootMs();
    this.#knownVersion = known;
    this.#configurationPolls.begin();
    const response = await this.#json(
      { method: "GET", path, timeoutMs, signal },
      NodeConfiguration,
    );
    if (response.ok && response.value.version === known) {
      await this.#configurationPolls.waitAfterEmptyPoll(waitMs, this.#bootMs() - sentAtMs, signal);
    }
    return response;
  }

  /** Downloads a module's .safe file in pieces, and verifies it against the configured hash. */
  async archive(
    { id, sha256, bytes }: Pick<ModuleEntry, "id" | "sha256" | "bytes">,
    signal?: AbortSignal,
  ): Promise<Result<Buffer, CallFailure>> {
    let archive = Buffer.alloc(0);
    for (let piece = 0; piece < PIECES_MAX && archive.length < bytes; piece += 1) {
      const path = pathOf(agentApi.moduleArchive, { m: id, query: { from: archive.length } });
      const response = await this.#call({
        method: "GET",
        path,
        timeoutMs: ARCHIVE_MS_MAX,
        signal,
        responseBytesMax: PIECE_BYTES_MAX,
      });
      if (!response.ok) return response;
      archive = Buffer.concat([archive, response.value]);
    }
    const actual = createHash("sha256").update(archive).digest("hex");
    if (actual === sha256) return ok(archive);
    return err({ kind: "unknown", detail: `${id}: archive checksum mismatch` });
  }

  /** Long poll for this node's commands, except those in `known`. */
  async commands(
    known: readonly string[],
    waitMs: number,
    signal?: AbortSignal,
  ): Promise<Result<NodeCommands, CallFailure>> {
    const query = new URLSearchParams({
      known: known.join(","),
      waitMs: `${waitMs}`,
      queries: "1",
    });
    const path = `${agentApi.pollCommands.path}?${query}`;
    const timeoutMs = waitMs + LONG_POLL_SLACK_MS;
    const sentAtMs = this.#bootMs();
    this.#commandPolls.begin();
    const response = await this.#regions.call(
      (caller) => this.#json({ method: "GET", path, timeoutMs, signal }, NodeCommands, caller),
      CALL_HEDGE_MS,
    );
    if (response.ok && response.value.commands.length === 0 && !response.value.queries?.length) {
      await this.#commandPolls.waitAfterEmptyPoll(waitMs, this.#bootMs() - sentAtMs, signal);
    }
    return response;
  }

  /** Reports the results of commands. A retry is safe, because the first final result counts. */
  acknowledge(
    results: readonly CommandResult[],
  ): Promise<Result<z.infer<typeof CommandResultsAnswer>, CallFailure>> {
    return this.#regions.call(
      (caller) =>
        this.#postRedacted(agentApi.sendResults.path, { results }, CommandResultsAnswer, caller),
      CALL_HEDGE_MS,
    );
  }

  answerQuery(json: QueryAnswer): Promise<Result<unknown, CallFailure>> {
    return this.#postRedacted(agentApi.sendQueryAnswer.path, json, z.unknown());
  }

  /** A new certificate for the same key. */
  renewCertificate(csr: string): Promise<Result<EnrolAnswer, CallFailure>> {
    const [path, timeoutMs] = [agentApi.renewCertificate.path, CALL_MS_MAX];
    return this.#json({ method: "POST", path, json: { csr }, timeoutMs }, EnrolAnswer);
  }

  /** Trust these CA certificates from the next connection on. */
  setCa(caPem: string): void {
    if (!this.#usesPublicCa) this.#regions.setCa(caPem);
  }

  /** Uses the control plane of this identity from now on. The node's name and key are unchanged. */
  moveTo({ controlPlaneUrl, usesPublicCa = false, caPem }: NodeIdentity): void {
    this.#usesPublicCa = usesPublicCa;
    this.#push.follow(undefined);
    this.#regions.moveTo(controlPlaneUrl, usesPublicCa ? null : caPem);
  }

  close(): void {
    this.#push.close();
    this.#regions.close();
  }

  /** For every message that can quote a module: its text ends up in status, events and alerts. */
  #postRedacted<T>(
    path: string,
    message: object,
    schema: z.ZodMiniType<T>,
    caller?: HttpsCaller,
  ): Promise<Result<T, CallFailure>> {
    const json = redactedMessage(message, redact);
    return this.#json({ method: "POST", path, json, timeoutMs: CALL_MS_MAX }, schema, caller);
  }

  async #call(
    call: NodeCall,
    caller: HttpsCaller = this.#regions.first,
  ): Promise<Result<Buffer, CallFailure>> {
    const response = await this.#signed.call(caller, call);
    if (response.ok || response.error.kind !== "refused") return response;
    const { code } = response.error.error;
    if (code === "secondMachine") this.#onSecondMachine?.(describeFailure(response.error));
    return response;
  }

  async #json<T>(
    call: NodeCall,
    schema: z.ZodMiniType<T>,
    caller?: HttpsCaller,
  ): Promise<Result<T, CallFailure>> {
    const response = await this.#call(call, caller);
    if (!response.ok) return response;
    const parsed = schema.safeParse(parseJson(String(response.value)));
    if (parsed.success) return ok(parsed.data);
    return err({ kind: "unknown", detail: `${call.path}: malformed response` });
  }
}

export function describeFailure(failure: CallFailure): string {
  if (failure.kind !== "refused") return failure.detail;
  const { message, remedy } = failure.error;
  return remedy === "" ? message : `${message} (${remedy})`;
}
