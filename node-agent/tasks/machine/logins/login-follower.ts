/** Repeats a machine's logins on the node that it came from, and records how far it has got. */
import { stat } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod/mini";
import {
  endsSessions,
  Fact,
  factText,
  followLogins,
  idOf,
  type Logins,
  nodeOnlyAccess,
  parseLogins,
  startingFacts,
} from "#model/machine/logins.ts";
import { isInside } from "#model/module/directory.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { readRecord, writeRecordAsync } from "../../../platform/atomic-file.ts";
import { localUsers } from "../../system/node-accounts.ts";
import { applyChange, findUser } from "./apply-logins.ts";
import { readNodeFiles } from "./login-reports.ts";
import { endSessions } from "./sessions.ts";
import { sshdConfigFiles } from "./ssh-gate.ts";

const DAY_MS = 86_400_000;

const LoginRecord = z.object({
  /** The time of the marker, which identifies the adoption. */
  adoptedAtMs: z.number(),
  /** Set if the adoption was complete before the first pass, as after an upgrade from 0.6.0. */
  repairedAtMs: z.optional(z.number()),
  followed: z.array(Fact),
  sshSettings: z.record(z.string(), z.string()),
});
type LoginRecord = z.infer<typeof LoginRecord>;

/** Returns the record of a running `protect --machine`, and throws if that is damaged. */
export type ReadAdoption = () => { phase: string; leftOut: readonly string[] } | undefined;

export type Pass = {
  readonly applied: readonly string[];
  readonly errors: readonly string[];
  readonly nodeOnly: readonly string[];
  /** `sshd`, or `password USER`: a login that was accepted before this pass might now fail. */
  readonly credentials: readonly string[];
};

async function readNode(): Promise<Logins> {
  const logins = parseLogins(await readNodeFiles());
  if (logins === null) throw new Error("this node's account files lack root");
  return logins;
}

export class LoginFollower {
  readonly adoptedAtMs: number;
  readonly #readAdoption: ReadAdoption;
  readonly #path: string;
  #record: LoginRecord | undefined;

  constructor(stateDirectory: string, adoptedAtMs: number, readAdoption: ReadAdoption) {
    this.adoptedAtMs = adoptedAtMs;
    this.#readAdoption = readAdoption;
    this.#path = join(stateDirectory, "machine-logins.json");
    // Without a usable record, the first pass finds the machine's facts again.
    const stored = readRecord(this.#path);
    const record = stored.kind === "read" ? LoginRecord.safeParse(stored.value).data : undefined;
    this.#record = record?.adoptedAtMs === adoptedAtMs ? record : undefined;
  }

  get sshSettings(): Readonly<Record<string, string>> {
    return this.#record?.sshSettings ?? {};
  }

  get repairedAtMs(): number | undefined {
    return this.#record?.repairedAtMs;
  }

  async follow(machine: Logins): Promise<Pass> {
    const node = await readNode();
    const isFirst = this.#record === undefined;
    if (isFirst && machine.machineId !== node.machineId)
      throw new Error("the machine's /etc/machine-id shows that it is no copy of this node");
    // The first pass changes the times from which its starting point is derived.
    const record = this.#record ?? (await this.#save(await this.#firstRecord(node, machine)));
    const { changes, followed } = followLogins(node.facts, record.followed, machine);
    const sshSettings = { ...record.sshSettings };
    const [applied, errors, failed] = [[] as string[], [] as string[], new Set<string>()];
    for (const change of changes) {
      try {
        if (change.kind !== "sshd") await applyChange(change);
        else if (!change.isRemoved) sshSettings[change.name] = change.value;
        applied.push(`${change.isRemoved ? "revoked" : "set"} ${factText(change)}`);
      } catch (error) {
        // One failure must not delay another revocation.
        errors.push(`${factText(change)}: ${describeError(error)}`);
        failed.add(idOf(change));
      }
    }
    const today = Date.now() / DAY_MS;
    const revoked = changes.filter((change) => endsSessions(change, isFirst, today));
    for (const name of new Set(revoked.map(({ user }) => user))) {
      const user = await findUser(name);
      if (user !== undefined) await endSessions(name, user.id);
    }
    const done = [
      ...followed.filter((fact) => !failed.has(idOf(fact))),
      ...record.followed.filter((fact) => failed.has(idOf(fact))),
    ];
    await this.#save({ ...record, followed: done, sshSettings });
    const { facts } = changes.length > 0 ? await readNode() : node;
    const inForce = facts.filter(({ kind, name }) => kind !== "sshd" || !(name in sshSettings));
    const credentials = changes.flatMap(({ kind, user }) =>
      kind === "password" ? `${kind} ${user}` : kind === "sshd" ? kind : [],
    );
    return { applied, errors, nodeOnly: nodeOnlyAccess(inForce, done), credentials };
  }

  /** A full disk must not prevent a revocation. Each change is safe to repeat after a restart. */
  async #save(record: LoginRecord): Promise<LoginRecord> {
    this.#record = record;
    await writeRecordAsync(this.#path, record).catch(() => undefined);
    return record;
  }

  /** A fact is the node's own if its file was left out of the machine, or is newer than the cut-over. */
  async #firstRecord(node: Logins, machine: Logins): Promise<LoginRecord> {
    const adoption = this.#readAdoption();
    const accounts = new Map((await localUsers()).map((one) => [one.name, one]));
    const users = new Set(machine.facts.map(({ user }) => user));
    const isLater = async (path: string): Promise<boolean> =>
      ((await stat(path).catch(() => null))?.mtimeMs ?? 0) > this.adoptedAtMs;
    const isNewAccount = async (user: string, home: string): Promise<boolean> => {
      const status = await stat(home).catch(() => null);
      if (status !== null && status.uid === accounts.get(user)?.id)
        return status.birthtimeMs > this.adoptedAtMs;
      // Without a home of its own, only the day of its last password change dates an account.
      const aging = node.facts.find((one) => one.kind === "aging" && one.user === user);
      return Number.parseInt(aging?.value ?? "", 10) >= Math.floor(this.adoptedAtMs / DAY_MS);
    };
    const hasOwnSshd = (await Promise.all(sshdConfigFiles().map(isLater))).includes(true);
    const isOwn = async ({ kind, user, name }: Fact): Promise<boolean> => {
      const home = accounts.get(user)?.home ?? "/";
      if (user !== "" && !users.has(user)) return await isNewAccount(user, home);
      if (kind === "sshd") return hasOwnSshd;
      if (kind !== "key" && kind !== "file") return false;
      const path = name.startsWith("/") ? name : join(home, name);
      const isLeftOut = adoption?.leftOut.some((top) => isInside(path, top)) === true;
      return isLeftOut || (await isLater(path));
    };
    const own = new Set<Fact>();
    for (const fact of node.facts) if (await isOwn(fact)) own.add(fact);
    const followed = startingFacts(node.facts, machine.facts, own);
    const repairedAtMs = adoption === undefined ? Date.now() : undefined;
    return { adoptedAtMs: this.adoptedAtMs, repairedAtMs, followed, sshSettings: {} };
  }
}
