import { standbyApi } from "#model/contract/routes/standby.ts";
import { followRun, showRun } from "../protect/follow-run.ts";
import type { Session } from "../shared/session.ts";

type Options = {
  readonly node?: string;
  readonly dryRun?: boolean;
  readonly all?: boolean;
  readonly path?: string[];
};

export async function sync(
  session: Session,
  m: string,
  { node, dryRun, all, path }: Options,
): Promise<void> {
  const paths = path?.map((one) => one.replace(/(?<=.)\/+$/u, ""));
  const run = await followRun(
    session,
    await session.api().call(standbyApi.sync, { m, body: { node, dryRun, all, paths } }),
  );
  showRun(session, run, `${run.nodeId}: ${run.text}`);
}
