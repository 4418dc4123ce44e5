/** Gives this node the accounts and passwords of a manifest. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import type { AccountChange } from "#model/contract/protect/protect-job.ts";
import type { Difference } from "#model/standby/compare-manifest.ts";
import { alignAccounts } from "../protect/align-accounts.ts";
import { type NodeAccountOptions, nodeAccounts } from "../protect/node-accounts.ts";
import { systemdUnits } from "../protect/systemd-units.ts";
import { LocalAccounts } from "./local-accounts.ts";
import type { ReplacedFiles } from "./replaced-files.ts";

const TOOL_MS_MAX = 3_600_000;

/** Runs a program with this input, which no other account can see. */
export async function feed(
  command: readonly string[],
  input: Iterable<string> | AsyncIterable<Buffer>,
): Promise<void> {
  const [program = "", ...args] = command;
  const child = spawn(program, args, {
    cwd: "/",
    stdio: ["pipe", "ignore", "pipe"],
    timeout: TOOL_MS_MAX,
  });
  const [[code], errors, inputError] = await Promise.all([
    once(child, "close"),
    text(child.stderr),
    pipeline(input, child.stdin).catch((error: Error) => error),
  ]);
  if (code !== 0 || inputError)
    throw new Error(`${program} failed: ${errors.trim().slice(-300) || inputError?.message}`);
}

export async function installAccounts(
  differences: readonly Difference[],
  node: Omit<NodeAccountOptions, "pause">,
): Promise<void> {
  const local = (await LocalAccounts.read()).all;
  const isPrivileged = (name: string): boolean =>
    local.some((one) => one.kind === "gid" && one.name === name && one.isAdministrator);
  const changes = differences.flatMap((one): AccountChange[] => {
    if (one.kind !== "account") return [];
    const { kind, name, id, user } = one.account;
    if (one.holder?.isAdministrator) {
      const remedy = `give ${name} another one with mirrorfarm node set-ids, on the node that serves`;
      throw new Error(
        `${kind} ${id} belongs to the administrator ${one.holder.name} on this node: ${remedy}`,
      );
    }
    const plain = user && { ...user, groups: user.groups.filter((group) => !isPrivileged(group)) };
    return [
      {
        kind,
        name,
        id,
        user: plain,
        action: one.isNew ? "create" : "renumber",
        displaces: one.holder?.name ?? null,
      },
    ];
  });
  if (changes.length === 0) return;
  const paused: string[] = [];
  const ports = nodeAccounts({
    ...node,
    async pause(services) {
      paused.push(...(await systemdUnits.active(services)));
      await systemdUnits.stop(paused);
    },
  });
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => systemdUnits.start(paused));
  cleanUp.defer(() => ports.settle());
  await ports.settle();
  await alignAccounts(ports, changes);
}

export async function installPasswords(
  differences: readonly Difference[],
  replaced: ReplacedFiles,
): Promise<void> {
  const accounts = differences.flatMap((one) => (one.kind === "password" ? one.account : []));
  if (accounts.length === 0) return;
  const lineOf = ({ name, password }: { name: string; password?: string | undefined }): string =>
    `${name}:${password}\n`;
  const previous = (await LocalAccounts.read()).all.filter(
    ({ kind, name, password }) =>
      kind === "uid" && /^[^!*]/u.test(password) && accounts.some((one) => one.name === name),
  );
  if (previous.length > 0) await replaced.write("passwords", previous.map(lineOf).join(""));
  await feed(["chpasswd", "--encrypted"], accounts.map(lineOf));
}
