/**
 * A Vitest setup file: starts the agent's threads from the run's bundles, if it has built them.
 * From the sources, each thread loads about 200 modules, which is most of an engine test's CPU time.
 */
import { existsSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import threads, { type WorkerOptions } from "node:worker_threads";
import { LAB_PROGRAM } from "./shared-builds.ts";

const ROOT = join(import.meta.dirname, "..", "..");

function bundleOf(script: string | URL): string | URL {
  if (!(script instanceof URL)) return script;
  const bundle = join(LAB_PROGRAM, relative(ROOT, fileURLToPath(script))).replace(/\.ts$/, ".js");
  return existsSync(bundle) ? bundle : script;
}

// The package that DEB names may come from other sources than the test's own thread.
if (LAB_PROGRAM !== ROOT && !process.env["DEB"]) {
  threads.Worker = class extends threads.Worker {
    constructor(script: string | URL, options?: WorkerOptions) {
      super(bundleOf(script), options);
    }
  };
  syncBuiltinESMExports();
}
