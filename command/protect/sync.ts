import { standbyApi } from "#model/contract/routes/standby.ts";
import type { Session } from "../shared/session.ts";
import { followRun, showRun } from "./follow-run.ts";

type Options = { readonly node?: string; readonly dryRun?: boolean };

export async function sync(session: Session, m: string, { node, dryRun }: Options): Promise<void> {
  const run = await followRun(
    session,
    await session.api().call(standbyApi.sync, { m, body: { node, dryRun } }),
  );
  showRun(session, run, `${run.nodeId}: ${run.text}`);
}
