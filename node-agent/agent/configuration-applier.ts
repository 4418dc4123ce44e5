import type { NodeConfiguration } from "#model/contract/cluster/configuration.ts";
import { newProblem } from "#model/problems/problem.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { ConfigurationFollower } from "../cluster/configuration/follow-configuration.ts";
import { describeFailure } from "../cluster/control-plane/client.ts";
import { Backoff } from "../platform/backoff.ts";
import { sleep } from "../platform/sleep.ts";
import type { AgentContext } from "./agent-parts.ts";
import type { HostedModules } from "./hosted-modules.ts";

/** How long a cold start waits for the current configuration before it uses the stored one. */
const CATCH_UP_MS_MAX = 2_000;
/** The first delay before a module that could not be fetched or opened is tried again. */
const RETRY_MS = 10_000;

/** Applies each configuration from the control plane in turn, and retries after a failure. */
export class ConfigurationApplier {
  readonly #context: AgentContext;
  readonly #hosted: HostedModules;
  readonly #follower: ConfigurationFollower;
  readonly #backoff = new Backoff(RETRY_MS, 6 * RETRY_MS);
  #isColdStart = false;
  #retryTimer: NodeJS.Timeout | null = null;
  /** The last applied configuration, with node names instead of their addresses. */
  #unresolved: NodeConfiguration | null = null;
  #applying: Promise<unknown> = Promise.resolve();

  constructor(context: AgentContext, hosted: HostedModules) {
    this.#context = context;
    this.#hosted = hosted;
    this.#follower = this.#newFollower();
  }

  get newestVersion(): number | undefined {
    return this.#follower.newest?.version;
  }

  /** Resolves once the first configuration has been applied. */
  async start(isColdStart: boolean): Promise<void> {
    this.#isColdStart = isColdStart;
    const offered = isColdStart
      ? await this.#context.parts.client.configuration(0, 0, AbortSignal.timeout(CATCH_UP_MS_MAX))
      : null;
    // The response may have been that another machine is now this node.
    if (this.#context.signal.aborted) return;
    await this.#follower.begin(offered?.ok ? offered.value : null);
    void this.#follower.follow();
  }

  /** Queues the configuration that is newest when its turn comes. */
  async reapply(): Promise<void> {
    if (!this.#context.signal.aborted) await this.#apply(null);
  }

  async stop(): Promise<void> {
    if (this.#retryTimer !== null) clearTimeout(this.#retryTimer);
    await this.#applying;
  }

  #newFollower(): ConfigurationFollower {
    const { client, configurations: store, log } = this.#context.parts;
    const { signal } = this.#context;
    return new ConfigurationFollower({
      store,
      poll: (known, waitMs) => client.configuration(known, waitMs, signal),
      apply: (configuration) => this.#apply(configuration),
      pause: (delayMs) => sleep(this.#context.jitter(delayMs), signal),
      isStopped: () => signal.aborted,
      onFailure: (failure, shouldLog) => {
        if (shouldLog) log(`D configuration: ${describeFailure(failure)}`);
        // Only the first Region serves the configuration, and quorum does not depend on it.
        if (!client.hasSecondRegion) this.#context.reachability.noteFailure(failure);
      },
      onOlderVersion: (offered, known) => {
        const text =
          `ignoring configuration version ${offered} from the control plane: this node ` +
          `keeps version ${known} until the next configuration change`;
        this.#context.emit(null, { kind: "configurationChanged", severity: "C", text });
      },
      onUnknownModule: (moduleId) => {
        const text =
          "this module is unknown to the control plane and keeps running: " +
          "install it again, then remove it if it is no longer needed";
        this.#context.emit(moduleId, { kind: "configurationChanged", severity: "C", text });
      },
    });
  }

  /** Queues a configuration, or the newest one if null. Resolves with false if it is refused. */
  #apply(offered: NodeConfiguration | null): Promise<boolean> {
    const applied = this.#applying.then(async () => {
      try {
        const configuration = offered ?? this.#unresolved;
        if (configuration !== null) await this.#applyNow(configuration);
        this.#context.problems.clear("configurationRefused");
        return true;
      } catch (error) {
        const text = `the configuration cannot be applied: ${describeError(error)}`;
        if (offered === null) this.#retryLater();
        if (!this.#context.problems.set(newProblem("configurationRefused", text))) return false;
        this.#context.emit(null, { kind: "decided", severity: "C", text });
        return false;
      }
    });
    this.#applying = applied;
    return applied;
  }

  async #applyNow(unresolved: NodeConfiguration): Promise<void> {
    const { resolveNodes } = this.#context.parts;
    const configuration = resolveNodes ? await resolveNodes(unresolved) : unresolved;
    await this.#hosted.peerings.open(configuration);
    this.#unresolved = unresolved;
    if (await this.#hosted.apply(configuration, this.#isColdStart)) this.#backoff.reset();
    else this.#retryLater();
    await this.#hosted.peerings.closeUnused(configuration);
    this.#context.reportSoon();
  }

  #retryLater(): void {
    if (this.#retryTimer !== null) clearTimeout(this.#retryTimer);
    if (this.#context.signal.aborted) return;
    const delayMs = this.#context.jitter(this.#backoff.next());
    this.#retryTimer = setTimeout(() => void this.reapply(), delayMs);
    this.#retryTimer.unref();
  }
}
