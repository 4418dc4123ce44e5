import { newProblem, type Problem } from "#model/problems/problem.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { BootMs, NodeId } from "#model/shared/ids.ts";
import { shellWord } from "#model/shared/shell-word.ts";
import type { Account } from "../../../platform/account.ts";
import type { Accounts } from "../../../platform/accounts.ts";
import type { ProblemList } from "../../../platform/reports/problem-list.ts";

const INTERVAL_MS = 30_000;

/** An account of the peer, with its id on this node. */
type Difference = Account & { readonly localId: number | undefined };

export type OwnerCheckOptions = {
  readonly accounts: Accounts;
  readonly directories: readonly string[];
  readonly moduleId: string;
  readonly nodeId: NodeId;
  readonly peerId: NodeId;
  readonly problems: ProblemList;
  /** The module's state; null while its directories are being mounted, resynced or fenced. */
  settledState(): string | null;
  isPrimary(): boolean;
  publish(owners: readonly Account[]): void;
};

/**
 * Replication copies numeric ids. An application whose account has another id on the peer cannot
 * use its files after a failover, so each node checks the owners of the peer's files.
 */
export class OwnerCheck {
  readonly #options: OwnerCheckOptions;
  #last: { readonly state: string; readonly atMs: BootMs } | null = null;
  #isScanning = false;
  #peerOwners: readonly Account[] = [];

  constructor(options: OwnerCheckOptions) {
    this.#options = options;
  }

  /** Publishes the local owners after a change of state, and periodically. Never rejects. */
  async poll(nowMs: BootMs): Promise<void> {
    const { accounts, directories, settledState, publish, problems } = this.#options;
    const state = settledState();
    if (state === null || this.#isScanning) return;
    if (this.#last?.state === state && nowMs - this.#last.atMs < INTERVAL_MS) return;
    this.#last = { state, atMs: nowMs };
    this.#isScanning = true;
    try {
      // An open directory would block a mount or an unmount.
      const mayDescend = (): boolean => (settledState() ?? "STOP") !== "STOP";
      const owners = await accounts.ownersOf(directories, mayDescend);
      if (settledState() === null) this.#last = null;
      else publish(owners);
      problems.clear("ownerCheckFailed");
    } catch (error) {
      this.#failed(error);
    } finally {
      this.#isScanning = false;
    }
  }

  /** Compares the owners of the peer's files with the local accounts. Never rejects. */
  async compare(peerOwners: readonly Account[]): Promise<void> {
    const { problems } = this.#options;
    this.#peerOwners = peerOwners;
    try {
      const differences = [
        ...(await this.#differences("uid", peerOwners)),
        ...(await this.#differences("gid", peerOwners)),
      ];
      if (peerOwners !== this.#peerOwners) return;
      if (differences.length === 0) return problems.clear("ownersDiffer");
      problems.set(this.#problem(differences));
    } catch (error) {
      this.#failed(error);
    }
  }

  async #differences(kind: Account["kind"], peerOwners: readonly Account[]): Promise<Difference[]> {
    const { accounts } = this.#options;
    const owners = peerOwners.filter((owner) => owner.kind === kind);
    const local = await accounts.resolve(
      kind,
      owners.map(({ name }) => name),
    );
    return owners.flatMap(({ name, id }) => {
      const localId = local.find((account) => account.name === name)?.id;
      return localId === id ? [] : [{ kind, name, id, localId }];
    });
  }

  #problem(differences: readonly Difference[]): Problem {
    const { moduleId, nodeId, peerId, isPrimary } = this.#options;
    const each = differences.map(
      ({ kind, name, id, localId }) =>
        `${kind === "uid" ? "user" : "group"} ${name} has ${kind} ${id} on ${peerId} but ${localId ?? "does not exist"} on ${nodeId}`,
    );
    const text = `owners of replicated files differ: ${each.join("; ")}`;
    const name = differences[0]?.name ?? "";
    const isOneAccount = differences.every((one) => one.name === name && one.localId !== undefined);
    if (isPrimary() || !isOneAccount) return newProblem("ownersDiffer", text);
    const ids = differences.map(({ kind, id }) => `--${kind} ${id}`).join(" ");
    const account = shellWord(name);
    return newProblem("ownersDiffer: secondary", text, { moduleId, nodeId, account, ids });
  }

  #failed(error: unknown): void {
    const text = `cannot check the owners of replicated files: ${describeError(error)}`;
    this.#options.problems.set(newProblem("ownerCheckFailed", text));
  }
}
