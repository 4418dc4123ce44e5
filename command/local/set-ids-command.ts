import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import * as z from "zod/mini";
import type { Account } from "../../node-agent/platform/account.ts";
import { systemAccounts } from "../../node-agent/platform/accounts.ts";
import { runProgramSync } from "../../node-agent/platform/exec-file.ts";
import {
  type AccountPorts,
  IdChangeError,
  setIds,
} from "../../node-agent/tasks/units/accounts/account-ids.ts";
import {
  JOURNAL_FILE,
  runTool,
  TOOL_OPTIONS,
} from "../../node-agent/tasks/units/accounts/id-tools.ts";
import { confirmDanger } from "../shared/confirm.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { localNodeId } from "./local-node.ts";

type Options = {
  readonly uid?: number;
  readonly gid?: number;
  readonly yes?: boolean;
  readonly confirm?: string;
};

const ID_MAX = 2 ** 31 - 1;

function idOption(text: string): number {
  if (/^[1-9]\d*$/u.test(text) && Number(text) <= ID_MAX) return Number(text);
  throw new InvalidArgumentError(`Expected a number from 1 to ${ID_MAX}.`);
}

export function addSetIdsCommand(node: Command, session: Session): void {
  node
    .command("set-ids <account>")
    .description("on a node: change the ids of a user or group and its files, to match the peer")
    .option("--uid <id>", "new id of the user with that name", idOption)
    .option("--gid <id>", "new id of the group with that name", idOption)
    .option("-y, --yes", "skip the confirmation prompt (requires --confirm)")
    .option("--confirm <name>", "account name, to confirm without a prompt")
    .action((name: string, options: Options) => changeIds(session, name, options));
}

const MountList = z.object({
  filesystems: z.array(z.object({ target: z.string(), fstype: z.string(), options: z.string() })),
});

/** Uses findmnt, because the CLI must load without the agent's native library. */
function readMounts(): ReturnType<AccountPorts["mounts"]> {
  const { error, status, stdout, stderr } = runProgramSync(
    "findmnt",
    ["--json", "--list"],
    TOOL_OPTIONS,
  );
  if (status !== 0) throw error ?? new Error(`findmnt failed: ${stderr.trim()}`);
  return MountList.parse(JSON.parse(stdout)).filesystems.map(({ target, fstype, options }) => ({
    path: target,
    type: fstype,
    isReadOnly: options.split(",").includes("ro"),
  }));
}

async function changeIds(session: Session, name: string, options: Options): Promise<void> {
  const { terminal, stateDirectory } = session;
  const { yes = false, confirm = null } = options;
  const accounts = (["uid", "gid"] as const).flatMap((kind): Account[] => {
    const id = options[kind];
    return id === undefined ? [] : [{ kind, name, id }];
  });
  if (accounts.length === 0) {
    throw new CliError(EXIT.usage, "give --uid, --gid or both", `see id ${name} on the peer`);
  }
  const nodeId = await localNodeId(stateDirectory);
  if (process.getuid?.() !== 0) throw new CliError(EXIT.notAllowed, "run this as root on Linux");
  // usermod runs last, when the files have already changed.
  if (!TOOL_OPTIONS.env.PATH.split(":").some((folder) => existsSync(join(folder, "usermod")))) {
    throw new CliError(EXIT.refused, "usermod is missing", "install passwd or shadow-utils");
  }
  const ports: AccountPorts = {
    root: "/",
    journal: join(stateDirectory, JOURNAL_FILE),
    resolve: systemAccounts.resolve,
    mounts: readMounts,
    run: (command, args) => runTool(command, args, terminal.signal),
    confirm: (consequence) => confirmDanger(terminal, name, consequence, { yes, confirm }),
  };
  const changed = await setIds(ports, accounts).catch((error: unknown) => {
    if (!(error instanceof IdChangeError)) throw error;
    throw new CliError(EXIT[error.reason], error.message, error.remedy);
  });
  const ids = accounts.map(({ kind, id }) => `${kind} ${id}`).join(" and ");
  const text = `${name} ${changed ? "now" : "already"} has ${ids} on ${nodeId}`;
  terminal.out(session.json ? JSON.stringify({ accounts, changed }) : text);
}
