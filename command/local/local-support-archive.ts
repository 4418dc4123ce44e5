import { writeSupportArchive } from "#model/module-file/support-archive.ts";
import { NodeSecrets } from "../../node-agent/modules/installed/node-secrets.ts";
import { readServiceLog } from "../../node-agent/platform/service/service-log.ts";
import { collectSnapshot } from "../../node-agent/tasks/diagnostics/collect-snapshot.ts";
import type { Session } from "../shared/session.ts";
import { localAgent } from "./local-agent.ts";

const LOCAL_LOG_BYTES_MAX = 256 * 1024 * 1024;

export async function localSupportArchive(session: Session, nodeId: string): Promise<Buffer> {
  const { stateDirectory, terminal } = session;
  const source = {
    stateDirectory,
    redact: await new NodeSecrets(stateDirectory).redactor(),
    status: async () => (await localAgent(session).status()).report,
    serviceLog: readServiceLog,
  };
  return writeSupportArchive({
    atMs: terminal.nowMs(),
    files: [],
    nodes: [{ nodeId, value: await collectSnapshot(source, LOCAL_LOG_BYTES_MAX) }],
    gaps: ["the control plane and the other nodes: created with --local"],
  });
}
