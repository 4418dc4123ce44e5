import { existsSync, writeFileSync, writeSync } from "node:fs";
import { bootMs } from "../../platform/linux/clock.ts";
import { GUARD_DESCRIPTOR_VARIABLE } from "../agent-process.ts";
import { awaitStart, PRELOAD_OPTION } from "../preload.ts";

/**
 * An agent for the guard's test: `stub-agent.ts MODE LEASE_MS TARGETS_JSON MARKER`. Its first run
 * reports one module. In mode `renews` it keeps renewing the lease, and in mode `silent` it sends
 * no further report. Later runs find the marker file and report no module. In mode `noPreload`
 * it renews the lease too, but fails if it is loaded in advance.
 */
const [mode = "", leaseMs = "0", targetsJson = "null", marker = ""] = process.argv.slice(2);
const descriptor = Number(process.env[GUARD_DESCRIPTOR_VARIABLE]);
if (process.argv.includes(`--${PRELOAD_OPTION}`)) {
  if (mode === "noPreload") process.exit(2);
  writeSync(1, `loaded ${process.pid}\n`);
  if (!awaitStart(descriptor)) process.exit(2);
}
const isFirst = !existsSync(marker);
writeFileSync(marker, "");

function report(): void {
  const module = {
    moduleId: "shop",
    leaseUntilBootMs: bootMs() + Number(leaseMs),
    isFencedByAgent: false,
    targets: JSON.parse(targetsJson),
  };
  const modules = isFirst ? [module] : [];
  writeSync(descriptor, `${JSON.stringify({ isMainHung: false, modules })}\n`);
}

report();
const timer = setInterval(mode === "silent" ? () => {} : report, 20);
process.on("SIGTERM", () => {
  clearInterval(timer);
  process.stdout.write("agent stopped gracefully\n");
  process.exit(0);
});
// Like an agent with a running script, it exits later if the file `MARKER.busy` exists.
process.on("SIGHUP", () => {
  process.stdout.write("reloading\n");
  setInterval(() => existsSync(`${marker}.busy`) || process.exit(0), 20);
});
// Last, because a test may send SIGTERM as soon as it reads this.
process.stdout.write(`agent ${process.pid}\n`);
