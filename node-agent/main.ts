/**
 * The agent's entry point: `node node-agent/main.ts [--state DIR] …`. The guard (guard/guard-main.ts)
 * normally starts it, after filling the compile cache. agent/wiring/agent-main.ts wires the agent up.
 */

import { readSettings } from "./cluster/configuration/settings.ts";
import { isUnsupportedGuard } from "./guard/unsupported-guard.ts";
import { enableCodeCache } from "./platform/compiled-code/compiled-code.ts";
import { INSTALLATION } from "./platform/installation.ts";
import { prioritize } from "./platform/overload/priority.ts";

// Raised before the agent's code loads, because leases are expiring meanwhile.
prioritize(process.pid);
if (isUnsupportedGuard(process.ppid, INSTALLATION.root)) {
  process.stderr.write("cannot run under a guard of 0.5.0 or earlier: restarting the service\n");
  // The guard takes the modules down and exits, and systemd starts a new one.
  process.exit(2);
}
const settings = readSettings(process.argv.slice(2));
if (settings.ok) enableCodeCache(settings.value.stateDirectory);
await import("./agent/wiring/agent-main.ts");
