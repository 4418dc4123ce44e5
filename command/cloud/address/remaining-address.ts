import type { Session } from "../../shared/session.ts";
import { plain } from "../../shared/terminal.ts";

export const destroyCommand = (cluster: string, module: string, directory?: string): string =>
  `mirrorfarm --cluster ${cluster} address destroy ${module}${directory === undefined ? "" : ` --directory '${directory}'`}`;

/** Reminds the operator of a cloud address whose module is gone. */
export async function noteRemainingAddress(session: Session, module: string): Promise<void> {
  const snapshot = await session
    .api()
    .snapshot()
    .catch(() => null);
  const { id = "", endpoints = [] } = snapshot?.cluster.settings ?? {};
  const endpoint = endpoints.find((one) => one.module === module && one.isRemovable);
  if (endpoint === undefined || snapshot?.modules.some((one) => one.id === module)) return;
  session.terminal.err(
    plain(
      `The cloud address ${endpoint.host} remains, and may be billed. Delete it with: ${destroyCommand(id, module)}`,
    ),
  );
}
