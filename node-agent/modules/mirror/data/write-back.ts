import { constants } from "node:fs";
import { open } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { O_PATH, through } from "../../../platform/path-walk.ts";
import { openSafely } from "../../../platform/safe-path.ts";

const WRITE_BACK_MS_MAX = 10_000;
const FLAGS = constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW;

/**
 * Makes the kernel pass its cached writes of these files (paths in latin1) to the mount. Closing
 * any descriptor of a file does that. Never rejects.
 *
 * Not for the data process: killed while it waits here, it would wait for itself forever.
 */
export async function writeBack(paths: readonly string[]): Promise<void> {
  const { promise: timedOut, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, WRITE_BACK_MS_MAX);
  await Promise.race([closeEach(paths), timedOut]);
  clearTimeout(timer);
}

/** One at a time, so that a mount that does not answer occupies only one thread. */
async function closeEach(paths: readonly string[]): Promise<void> {
  // After a failure the file is gone, or its writer gets the same error from fsync and close.
  for (const [parent, files] of Map.groupBy(paths, (path) => dirname(path))) {
    await using directory = await openSafely(Buffer.from(parent, "latin1"), O_PATH).catch(
      () => null,
    );
    if (directory === null) continue;
    for (const path of files) {
      await open(through(directory.fd, basename(path)), FLAGS)
        .then((file) => file.close())
        .catch(() => undefined);
    }
  }
}
