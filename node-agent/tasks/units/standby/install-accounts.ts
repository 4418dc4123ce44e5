/** Gives this node the accounts and passwords of a manifest. */
import type { AccountChange } from "#model/contract/protect/protect-job.ts";
import { listText } from "#model/protect/findings.ts";
import { describeError } from "#model/shared/describe-error.ts";
import type { Difference } from "#model/units/standby/difference.ts";
import { programOutput } from "../../../platform/exec-file.ts";
import { feed } from "../../system/feed.ts";
import { AGING } from "../../system/node-accounts.ts";
import { systemdUnits } from "../../system/systemd-units.ts";
import { alignAccounts } from "../accounts/align-accounts.ts";
import { type NodeAccountOptions, nodeAccounts } from "../accounts/node-accounts.ts";
import { LocalAccounts } from "./local-accounts.ts";
import type { ReplacedFiles } from "./replaced-files.ts";

export async function installAccounts(
  differences: readonly Difference[],
  node: Omit<NodeAccountOptions, "pause">,
): Promise<void> {
  const changes = differences.flatMap((one): AccountChange[] => {
    if (one.kind !== "account" || one.reason === "obsolete") return [];
    const { kind, name, id, user } = one.account;
    if (one.holder?.isAdministrator) {
      const remedy = `give ${name} another one with mirrorfarm node set-ids, on the node that serves`;
      throw new Error(
        `${kind} ${id} belongs to the administrator ${one.holder.name} on this node: ${remedy}`,
      );
    }
    return [
      {
        kind,
        name,
        id,
        user: user && { ...user, groups: [] },
        action: one.reason === "differs" ? "renumber" : "create",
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

/** Nobody is added to an administrators' group. The homes stay, because they may be replicated. */
export async function installLogins(
  differences: readonly Difference[],
  replaced: ReplacedFiles,
): Promise<void> {
  const deleted = differences.flatMap((one) =>
    one.kind === "account" && one.reason === "obsolete" ? one.account.name : [],
  );
  const logins = differences.flatMap((one) => (one.kind === "login" ? one : []));
  if (deleted.length + logins.length === 0) return;
  const local = (await LocalAccounts.read()).all;
  const hasGroup = (name: string): boolean =>
    local.some((one) => one.kind === "gid" && one.name === name && !one.isAdministrator);
  const couldLogIn = ({ account }: (typeof logins)[number]): boolean =>
    local.some(({ name, password = "" }) => name === account.name && /^[^!*]/u.test(password));
  if (deleted.length > 0 || logins.some(couldLogIn))
    for (const path of ["/etc/passwd", "/etc/shadow", "/etc/group"]) await replaced.keep(path);
  // One user's failure must not keep another user's revocation back.
  const errors: string[] = [];
  const failed = (error: unknown): number => errors.push(describeError(error));
  for (const name of deleted) await programOutput("userdel", ["--force", "--", name]).catch(failed);
  for (const { name, user, password, aging, isLogin } of logins.map(({ account }) => account)) {
    if (user === null) continue;
    const current = local.find((one) => one.kind === "uid" && one.name === name)?.user?.groups;
    const kept = user.groups.filter((group) => hasGroup(group) || current?.includes(group));
    const record = [`--shell=${user.shell}`, `--home=${user.home}`];
    if (hasGroup(user.group)) record.push(`--gid=${user.group}`);
    const changes = [`--groups=${kept.join()}`, ...(aging ? record : ["--append"])];
    await programOutput("usermod", [...changes, "--", name]).catch(failed);
    if (password !== undefined)
      await feed(["chpasswd", "--encrypted"], [`${name}:${password}\n`]).catch(failed);
    const ages = aging?.map((days, index) => `--${AGING[index]}=${days || -1}`) ?? [];
    if (ages.length > 0)
      await programOutput("chage", [...ages.slice(isLogin ? 0 : -1), "--", name]).catch(failed);
  }
  if (errors.length > 0) throw new Error(listText(errors));
}
