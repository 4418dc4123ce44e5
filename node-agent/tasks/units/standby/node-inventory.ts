/** The agent's access to the inventory's process, which runs only while it is used. */
import { type ChildProcess, fork } from "node:child_process";
import { join } from "node:path";
import type { ManifestScope } from "#model/contract/protect/standby.ts";
import { WORK_MS_MAX } from "#model/shared/time-limits.ts";
import { scopeOf } from "#model/units/standby/manifest-scope.ts";
import type { HostedModule } from "../../../modules/lifecycle/hosted-module.ts";
import type { InventoryHandlers, InventoryRequest } from "./inventory-program.ts";

const PROGRAM = join(import.meta.dirname, "../../standby/inventory-main.ts");
const UNUSED_MS = 600_000;
const WAITING_MAX = 64;

type Scope = Omit<ManifestScope, "units">;
type Kind = keyof InventoryHandlers;

export class NodeInventory {
  readonly #modules: () => Iterable<HostedModule>;
  readonly #repositories: () => string[];
  #child: ChildProcess | null = null;
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  #timer: NodeJS.Timeout | undefined;

  /** `repositories` are the node's own backups, which no sync may replace with the other node's. */
  constructor(modules: () => Iterable<HostedModule>, repositories: () => string[] = () => []) {
    this.#modules = modules;
    this.#repositories = repositories;
  }

  /** `scope` is that of a module which the node may not have yet. `isFresh`: even on a busy node. */
  ask<K extends Kind>(
    kind: K,
    input: Parameters<InventoryHandlers[K]>[0],
    scope?: Scope,
    isFresh = false,
  ): Promise<ReturnType<InventoryHandlers[K]>> {
    if (this.#waiting >= WAITING_MAX) return Promise.reject(new Error("the inventory is busy"));
    this.#waiting += 1;
    const result = this.#last.then(() => {
      const scopes = [...this.#modules()]
        .filter(({ installed }) => installed.config.mode === "mirror")
        .map(({ installed }): Scope => scopeOf(installed.config))
        .concat(scope ?? []);
      const union = (key: keyof Scope): string[] =>
        [...new Set(scopes.flatMap((one) => one[key]))].sort();
      const ignored = union("ignored")
        .filter((path) => scopes.every((one) => one.ignored.includes(path)))
        .concat(this.#repositories());
      const request = { kind, input, isFresh, scope: { replicated: union("replicated"), ignored } };
      return this.#send<ReturnType<InventoryHandlers[K]>>(request);
    });
    this.#last = result.catch(() => undefined).then(() => (this.#waiting -= 1));
    return result;
  }

  summarize(replicated: string[]): Promise<[string, string][]> {
    return this.ask("summary", null, { replicated, ignored: [] }, true);
  }

  #send<T>(request: InventoryRequest): Promise<T> {
    this.#child ??= fork(PROGRAM, {
      cwd: "/",
      execArgv: ["--max-semi-space-size=4", "--expose-gc"],
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    });
    const child = this.#child;
    return new Promise((resolve, reject) => {
      const end = (): void => {
        if (this.#child === child) this.#child = null;
        child.kill("SIGKILL");
        reject(new Error("the inventory of this node's files has timed out or crashed"));
      };
      const endAfter = (delayMs: number): void => {
        clearTimeout(this.#timer);
        this.#timer = setTimeout(end, delayMs).unref();
      };
      endAfter(WORK_MS_MAX);
      for (const event of ["exit", "error", "message"]) child.removeAllListeners(event);
      child.on("exit", end).on("error", end);
      child.on("message", ({ result, error }: { result: T; error?: string }) => {
        endAfter(UNUSED_MS);
        if (error === undefined) resolve(result);
        else reject(new Error(error));
      });
      child.send(request);
      child.unref();
      child.channel?.unref();
    });
  }
}
