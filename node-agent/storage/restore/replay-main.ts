/** Applies downloaded segments to the files of their base, and prints each time that it reaches. The last line has the change of the tally. */
import { openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod/mini";
import { RESERVE_TEXT, spareBytes } from "../../platform/linux/disk-space.ts";
import { raiseDescriptorLimit } from "../../platform/linux/identity.ts";
import { REPLAY_DESCRIPTORS, replay } from "../archive/replay.ts";
import { describeFailure } from "../tree/tree.ts";
import { TallyingApplier } from "./tally.ts";

/** `plan`: the name of a `Plan` in `folder`. `roots` are in the order of their file ids. */
export type ReplayTask = {
  readonly folder: string;
  readonly plan: string;
  readonly roots: readonly string[];
};

const Plan = z.object({ untilMs: z.number(), segments: z.array(z.string()) });

async function run({ folder, plan, roots }: ReplayTask): Promise<void> {
  const { untilMs, segments } = Plan.parse(JSON.parse(readFileSync(join(folder, plan), "utf8")));
  raiseDescriptorLimit(REPLAY_DESCRIPTORS);
  process.umask(0);
  const rootFds = roots.map((root) => openSync(root, "r"));
  const paths = segments.map((path) => join(folder, path));
  const applier = new TallyingApplier(rootFds);
  await replay(applier, paths, untilMs, (reachedMs) => {
    process.stdout.write(`${reachedMs}\n`);
    if (rootFds.some((fd) => spareBytes(fd) < 0))
      throw new Error(`not enough space for the archived changes and a reserve (${RESERVE_TEXT})`);
  });
  process.stdout.write(`names ${applier.names}\n`);
}

await run(JSON.parse(process.argv[2] ?? "")).catch((error: unknown) => {
  process.stderr.write(`${describeFailure(error)}\n`);
  process.exitCode = 1;
});
