/** The `safekit` command. Its wrapper (command-directory.ts) passes the agent's socket first. */
import { dirname } from "node:path";
import { runSafekit } from "../../../command/safekit/run-safekit.ts";

const [socketPath = "", ...args] = process.argv.slice(2);
process.stdout.on("error", (cause) =>
  process.exit("code" in cause && cause.code === "EPIPE" ? 0 : 1),
);
process.exitCode = await runSafekit(args, {
  stateDirectory: dirname(socketPath),
  environment: process.env,
  out: (text) => process.stdout.write(text),
  err: (text) => process.stderr.write(text),
});
