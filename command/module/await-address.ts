/** After a switchover, the clients return only once a cloud has moved their address. */
import type { AddressView } from "#model/contract/status/address-view.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { pause } from "../shared/pause.ts";
import type { Session } from "../shared/session.ts";
import { plain } from "../shared/terminal.ts";

const POLL_MS = 500;
/** Long enough for the retry of a throttled call. A slower move is reported, and continues. */
const WAIT_MS_MAX = 20_000;

/** Rejects if the move keeps failing. `before` is the address before the switchover. */
export async function awaitAddress(
  session: Session,
  moduleId: string,
  before: Pick<AddressView, "driver" | "state" | "epoch">,
): Promise<void> {
  if (before.driver === "arp" || !["confirmed", "failed"].includes(before.state)) return;
  const { terminal } = session;
  for (const endMs = terminal.nowMs() + WAIT_MS_MAX; ; await pause(POLL_MS, terminal.signal)) {
    const { state, epoch, text } = (await session.api().module(moduleId)).address;
    if (epoch > before.epoch && state !== "failed" && state !== "requested") return;
    if (terminal.nowMs() < endMs) continue;
    if (state !== "failed") return terminal.err(plain(`The address is still moving: ${text}`));
    const remedy = "correct that, and the move is retried automatically";
    throw new CliError(EXIT.failed, plain(`the address has not followed: ${text}`), remedy);
  }
}
