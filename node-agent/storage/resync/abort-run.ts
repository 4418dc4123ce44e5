/** Aborts a run from any depth. `outcomeOf` catches it and returns a Result. */
import { err, type Result } from "#model/shared/result.ts";
import { ChannelClosed } from "../transport/record-channel.ts";
import { FileFailure } from "../tree/tree.ts";
import { SaveInterrupted } from "../undo-port.ts";
import type { ResyncError } from "./resync.ts";
import { RESYNC_VERSION } from "./wire.ts";

export class Stop extends Error {
  override readonly name = "Stop";
  readonly error: ResyncError;

  constructor(error: ResyncError) {
    super(error.kind);
    this.error = error;
  }
}

export const versionMismatch = (peer: "primary" | "secondary", version: number): Stop =>
  new Stop({
    kind: "incompatible",
    detail: `the ${peer} uses resync protocol ${version}, and this node ${RESYNC_VERSION}`,
  });

/** Turns the expected failures of `run` into a Result, and rethrows other errors. */
export function outcomeOf<T>(
  fileFault: "sourceFault" | "targetFault",
  run: () => Result<T, ResyncError>,
): Result<T, ResyncError> {
  try {
    return run();
  } catch (thrown) {
    if (thrown instanceof Stop) return err(thrown.error);
    if (thrown instanceof SaveInterrupted) return err({ kind: "cancelled" });
    if (thrown instanceof ChannelClosed) return err({ kind: "channelClosed" });
    if (thrown instanceof FileFailure) {
      const { errno, operation, location } = thrown;
      return err({ kind: fileFault, errno, operation, location });
    }
    throw thrown;
  }
}
