import { rmSync } from "node:fs";
import { basename, dirname } from "node:path";
import type { Command } from "commander";
import { MISSING_NODES_HEADER } from "#model/contract/diagnostics/support-archive.ts";
import { diagnosticApi } from "#model/contract/routes/diagnostic.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { inDirectory, NEW_FILE, openSafely } from "../../node-agent/cluster/operator-files.ts";
import { localNodeId } from "../local/local-node.ts";
import { localSupportArchive } from "../local/local-support-archive.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";

type Collected = { readonly archive: Buffer; readonly missing: readonly string[] };

export function addSnapshotCommand(program: Command, session: Session): void {
  program
    .command("snapshot [file]")
    .description("save a support bundle (.zip) from all nodes, with secrets removed")
    .action((file: string | undefined) => snapshot(session, file));
}

async function snapshot(session: Session, path: string | undefined): Promise<void> {
  const { terminal, local } = session;
  const name = await (local ? localNodeId(session.stateDirectory) : session.api().cluster());
  const time = new Date(terminal.nowMs()).toISOString().replace(/[-:]|\.\d+/g, "");
  const file = path ?? `mirrorfarm-${name}-${time}.zip`;
  const output = await openSafely(file, NEW_FILE, { mode: 0o600 }).catch(
    (error: NodeJS.ErrnoException) => {
      const reason = error.code === "EEXIST" ? "the file exists" : describeError(error);
      throw new CliError(EXIT.usage, plain(`cannot create ${file}: ${reason}`), "name a new file");
    },
  );
  let collected: Collected;
  try {
    collected = await (local ? fromThisNode : fromCluster)(session, name);
    await output.writeFile(collected.archive).catch((error: unknown) => {
      throw new CliError(EXIT.failed, plain(`cannot write ${file}: ${describeError(error)}`));
    });
  } catch (error) {
    await output.close();
    inDirectory(dirname(file), {}, (held) => rmSync(held + basename(file), { force: true }));
    throw error;
  }
  await output.close();
  const { archive, missing } = collected;
  for (const nodeId of missing) {
    terminal.err(
      `${plain(nodeId)} is missing from the archive: its README.txt has the reason and the next step`,
    );
  }
  terminal.out(
    session.json ? JSON.stringify({ file, bytes: archive.length, missing }) : plain(file),
  );
}

async function fromCluster(session: Session, c: string): Promise<Collected> {
  const { body, headers } = await session.api().fetch(diagnosticApi.supportArchive, { c });
  return {
    archive: body,
    missing: String(headers[MISSING_NODES_HEADER] ?? "").match(/[^,]+/g) ?? [],
  };
}

async function fromThisNode(session: Session, nodeId: string): Promise<Collected> {
  return { archive: await localSupportArchive(session, nodeId), missing: [] };
}
