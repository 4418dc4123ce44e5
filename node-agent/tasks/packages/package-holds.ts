/**
 * A secondary's directories are read-only, and packages such as mariadb-server fail unless they can
 * write there. So the secondary is held (stopped) while its application's packages change. The resync
 * that follows sets their changes aside, like any other unmounted change.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describeError } from "#model/shared/describe-error.ts";
import type { ModuleId, UnixMs } from "#model/shared/ids.ts";
import { GRACEFUL_STOP_MS_MAX, type HostedModule } from "../../modules/lifecycle/hosted-module.ts";
import { HostedMirror } from "../../modules/mirror/hosted-mirror.ts";
import {
  activeMarkers,
  affectedPaths,
  affectsApplication,
  MARKERS,
  TRANSACTION_MS_MAX,
} from "../../modules/processes/package-transactions.ts";
import { unitName } from "../../modules/processes/unit-facts.ts";
import { unitsInScripts } from "../../modules/scripts/script-units.ts";
import type { ModuleEvent } from "../../platform/reports/module-event.ts";
import { openSystemd } from "../../platform/systemd/unit-control.ts";

type HoldingAgent = {
  readonly modules: ReadonlyMap<ModuleId, HostedModule>;
  readonly isStopping: boolean;
  log(moduleId: ModuleId, event: ModuleEvent): void;
};

/** Exists during a hold. Mirrorfarm's own postinst writes to it instead of reloading the agent. */
const HOLD_MARKER = join(MARKERS, "held");
const POLL_MS = 500;

export class PackageHolds {
  readonly #agent: HoldingAgent;
  readonly #reload: () => void;
  /** Each hold's end time. If it changes, an operator has replaced the hold, which then stays. */
  readonly #holds = new Map<HostedMirror, UnixMs | null>();
  #timer: NodeJS.Timeout | undefined;
  #releasing: Promise<void> = Promise.resolve();

  constructor(agent: HoldingAgent, reload: () => void) {
    this.#agent = agent;
    this.#reload = reload;
    rmSync(HOLD_MARKER, { force: true });
  }

  /** Resolves when the affected directories are unmounted. */
  async onHook(): Promise<void> {
    await this.#releasing;
    const paths = affectedPaths();
    for (const module of this.#agent.modules.values()) {
      if (module instanceof HostedMirror && (await module.started) && needsHold(module, paths))
        this.#hold(module);
    }
    const isSettled = (mirror: HostedMirror): boolean =>
      mirror.isFullyStopped || mirror.heldUntilMs === null;
    await Promise.all(
      [...this.#holds.keys()].map((mirror) =>
        mirror.until(() => isSettled(mirror), GRACEFUL_STOP_MS_MAX),
      ),
    );
  }

  #hold(mirror: HostedMirror): void {
    this.#log(mirror, "S", "replication paused while the application's packages are being changed");
    mirror.hold(TRANSACTION_MS_MAX);
    this.#holds.set(mirror, mirror.heldUntilMs);
    this.#timer ??= setInterval(() => {
      if (activeMarkers().length === 0) this.#releasing = this.#release();
    }, POLL_MS).unref();
    writeFileSync(HOLD_MARKER, "", { flag: "a" });
  }

  async #release(): Promise<void> {
    clearInterval(this.#timer);
    this.#timer = undefined;
    const shouldReload = existsSync(HOLD_MARKER) && readFileSync(HOLD_MARKER, "utf8") !== "";
    rmSync(HOLD_MARKER, { force: true });
    for (const [mirror, untilMs] of this.#holds) {
      const isHeld = (): boolean => mirror.heldUntilMs === untilMs && !this.#agent.isStopping;
      // Without the drop-in of a ready module, the package may have started the application here.
      for (const unit of primaryUnits(mirror)) if (isHeld()) await openSystemd()?.kill(unit);
      try {
        // The next agent ends all holds.
        if (isHeld() && !shouldReload)
          mirror.module.control.command({ kind: "start", dataFrom: null });
      } catch (error) {
        this.#log(mirror, "E", `cannot resume replication: ${describeError(error)}`);
      }
    }
    this.#holds.clear();
    if (shouldReload && !this.#agent.isStopping) this.#reload();
  }

  #log({ installed }: HostedMirror, severity: "S" | "E", text: string): void {
    this.#agent.log(installed.moduleId, { kind: "decided", severity, text });
  }
}

const primaryUnits = ({ installed }: HostedMirror): readonly string[] =>
  (installed.config.errd?.procs ?? [])
    .filter((proc) => proc.isService && proc.class === "prim")
    .map(({ name }) => unitName(name));

function needsHold(mirror: HostedMirror, paths: readonly string[]): boolean {
  const { module, installed } = mirror;
  const { config, folder } = installed;
  const isStandby =
    module.control.isStartWanted &&
    !module.control.isTemporarilyStopped &&
    module.durable.primary !== module.durable.nodeId;
  if (!isStandby || config.mode !== "mirror" || config.rfs === null) return false;
  const variables = Object.fromEntries(
    (config.user?.vars ?? []).map(({ name, value }) => [name, value]),
  );
  const started = unitsInScripts(join(folder, "bin"), ["start_prim"], variables);
  const directories = config.rfs.replicated.map(({ dir }) => dir);
  return affectsApplication(paths, directories, [...primaryUnits(mirror), ...started]);
}
