/** `mirrorfarm agent`: the agent under its guard, as mirrorfarm.service runs it. */
import { join } from "node:path";
import { AGENT_USAGE, readSettings } from "../node-agent/cluster/configuration/settings.ts";
import { installedCommand } from "../node-agent/platform/installation.ts";
import { fail, launch } from "./launch.ts";
import { ROOT } from "./programs.ts";

const args = process.argv.slice(2);
if (args.includes("--help") || args.includes("-h")) {
  console.log(AGENT_USAGE);
} else {
  const settings = readSettings(args);
  if (!settings.ok) fail(settings.error, 2);
  const agent = [...installedCommand(join(ROOT, "node-agent/main.ts")), ...args];
  await launch(join(ROOT, "node-agent/guard/guard-main.ts"), ["--", ...agent]);
}
