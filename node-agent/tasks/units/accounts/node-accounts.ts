/** Changes this node's accounts while its other services and modules keep working. */
import { join } from "node:path";
import { nodeNeed } from "../../../modules/processes/node-units.ts";
import { readUnits } from "../../../modules/processes/unit-facts.ts";
import type { Account } from "../../../platform/account.ts";
import { systemAccounts } from "../../../platform/accounts.ts";
import { readCgroups, systemServiceOf } from "../../../platform/proc/cgroups.ts";
import { readMounts } from "../../../platform/proc/mounts.ts";
import { MOUNT_TYPE } from "../../../storage/fuse/mount-table.ts";
import { withDependents } from "../../system/systemd-units.ts";
import {
  type AccountPorts,
  IdChangeError,
  processesWith,
  setIds,
  settleIds,
} from "./account-ids.ts";
import type { AlignPorts } from "./align-accounts.ts";
import { JOURNAL_FILE, runTool } from "./id-tools.ts";

export type NodeAccountOptions = {
  readonly stateDirectory: string;
  /** The directories of the installed mirrors, whose owners must match another node's. */
  readonly replicated: readonly string[];
  /** Stops services. The caller starts them again. */
  pause(units: readonly string[]): Promise<void>;
};

export function nodeAccounts({
  stateDirectory,
  replicated,
  pause,
}: NodeAccountOptions): AlignPorts {
  const { signal } = new AbortController();
  const ports: AccountPorts = {
    root: "/",
    journal: join(stateDirectory, JOURNAL_FILE),
    isUnattended: true,
    resolve: systemAccounts.resolve,
    // A read-only mount is not searched.
    mounts: () => [
      ...readMounts().map((mount) => (mount.type === MOUNT_TYPE ? skipped(mount.path) : mount)),
      ...replicated.map(skipped),
    ],
    run: (command, args) => runTool(command, args, signal),
  };
  return {
    ...ports,
    settle: () => settleIds(ports),
    async renumber(account, id) {
      const owners = await systemAccounts.ownersOf(replicated, () => true);
      if (owners.some((owner) => owner.kind === account.kind && owner.id === account.id)) {
        refuse(account, "it owns files of another mirror");
      }
      await pause(await servicesOf(account));
      await setIds(ports, [{ ...account, id }]);
    },
  };
}

const skipped = (path: string) => ({ path, type: "replicated", isReadOnly: true });

function refuse({ kind, name }: Account, reason: string): never {
  const remedy = `on the primary, give the application's account a ${kind} that is free on both nodes, with mirrorfarm node set-ids`;
  throw new IdChangeError("refused", `cannot change the ${kind} of ${name}: ${reason}`, remedy);
}

/** The services that run with the account's id, and the sockets and timers that start them. */
async function servicesOf(account: Account): Promise<string[]> {
  const names = new Set<string>();
  for (const { pid, program } of await processesWith("/", account.kind, account.id)) {
    const cgroup = readCgroups(pid);
    if (cgroup === "") continue;
    const unit = systemServiceOf(cgroup, "nested");
    if (unit === null) refuse(account, `process ${pid} (${program}) uses it`);
    names.add(unit);
  }
  const triggers = (await readUnits([...names])).flatMap(({ TriggeredBy }) => TriggeredBy);
  const units = await withDependents([...names, ...triggers]);
  for (const unit of units) {
    const isClaimed = unit.DropInPaths.some((path) => /\/mirrorfarm-[^/]*\.conf$/u.test(path));
    if (isClaimed || unit.Transient === "yes" || nodeNeed(unit) !== null) {
      refuse(account, `${unit.Id} would have to restart`);
    }
  }
  return units.map(({ Id }) => Id);
}
