import {
  isNewer,
  type NodeConfiguration,
  nextConfiguration,
} from "#model/contract/cluster/configuration.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import type { Result } from "#model/shared/result.ts";
import { controlPlaneBackoff } from "../../platform/backoff.ts";
import type { CallFailure } from "../control-plane/signed-caller.ts";

const POLL_WAIT_MS = 20_000;

export type FollowOptions = {
  /** Long poll: resolves once the version differs from `known`, or after `waitMs`. */
  poll(known: number, waitMs: number): Promise<Result<NodeConfiguration, CallFailure>>;
  /** Persists the configuration that this node applied last. */
  readonly store: {
    read(): NodeConfiguration | null;
    write(configuration: NodeConfiguration): void;
  };
  /** Returns false if the configuration cannot be applied now, and is to be retried. */
  apply(configuration: NodeConfiguration): Promise<boolean>;
  /** Waits before a retry. */
  pause(delayMs: number): Promise<void>;
  isStopped(): boolean;
  onFailure(failure: CallFailure, shouldLog: boolean): void;
  /** The control plane offers an older version than this node runs. Called once per version. */
  onOlderVersion(offered: number, known: number): void;
  /** The control plane does not know a module, which keeps running. Called once per module. */
  onUnknownModule(moduleId: ModuleId): void;
};

/**
 * Applies the control plane's configuration. Nodes never exchange configurations, and the newer
 * version wins. So a node with a lost or restored disk gets the current one, and a control plane
 * that was restored from a backup removes no module.
 */
export class ConfigurationFollower {
  readonly #options: FollowOptions;
  #newest: NodeConfiguration | null = null;
  #unsaved: NodeConfiguration | null = null;
  #reportedOlder: number | null = null;
  #reportedUnknown = new Set<ModuleId>();

  constructor(options: FollowOptions) {
    this.#options = options;
  }

  /** The applied configuration; null before the first. */
  get newest(): NodeConfiguration | null {
    return this.#newest;
  }

  /**
   * Starts from the configuration on the disk. Module versions are taken from `offered` if that is
   * newer, so that a node that missed a version change does not start the old version first.
   */
  async begin(offered: NodeConfiguration | null = null): Promise<void> {
    const known = this.#options.store.read();
    if (known === null) return;
    const isUsable = offered?.cluster.id === known.cluster.id && isNewer(known, offered);
    const newer = isUsable ? offered.modules : [];
    const modules = known.modules.map((entry) => newer.find(({ id }) => id === entry.id) ?? entry);
    await this.#apply({ ...known, modules });
  }

  /** Follows the control plane until the agent ends. */
  async follow(): Promise<void> {
    const { poll, pause, isStopped, onFailure } = this.#options;
    const backoff = controlPlaneBackoff();
    // No long poll until a request succeeds: a lost one would delay recovery by its full timeout.
    let isReachable = false;
    while (!isStopped()) {
      const response = await poll(this.#newest?.version ?? 0, isReachable ? POLL_WAIT_MS : 0);
      isReachable = response.ok;
      if (isStopped()) return;
      this.#save();
      if (response.ok && (await this.#handleOffer(response.value))) {
        backoff.reset();
        continue;
      }
      const delayMs = backoff.next();
      if (!response.ok) onFailure(response.error, backoff.shouldLog);
      await pause(delayMs);
    }
  }

  /** False if the offer was not applied, so that an immediate poll would return it again. */
  async #handleOffer(offered: NodeConfiguration): Promise<boolean> {
    const known = this.#newest;
    // An agent before 0.3.0 has stored this version without its backup settings.
    const addsBackups =
      offered.version === known?.version &&
      offered.backups !== undefined &&
      known.backups === undefined;
    if (known !== null && !isNewer(known, offered) && !addsBackups) {
      if (offered.version === known.version) return true;
      if (this.#reportedOlder !== offered.version) {
        this.#options.onOlderVersion(offered.version, known.version);
      }
      this.#reportedOlder = offered.version;
      return false;
    }
    const { next, unknown } = nextConfiguration(known, offered);
    if (!(await this.#apply(next))) return false;
    this.#unsaved = next;
    this.#save();
    for (const id of unknown) if (!this.#reportedUnknown.has(id)) this.#options.onUnknownModule(id);
    this.#reportedUnknown = new Set(unknown);
    return true;
  }

  #save(): void {
    try {
      if (this.#unsaved !== null) this.#options.store.write(this.#unsaved);
      this.#unsaved = null;
    } catch {
      // The state disk watch reports the cause, and the next poll tries again.
    }
  }

  async #apply(configuration: NodeConfiguration): Promise<boolean> {
    if (!(await this.#options.apply(configuration))) return false;
    this.#newest = configuration;
    return true;
  }
}
