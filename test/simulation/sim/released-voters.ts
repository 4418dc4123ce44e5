/**
 * `MIRRORFARM_RELEASED=b,witness node --import ./test/simulation/sim/released-voters.ts …` runs the explorer or
 * the simulator with the last release's decision functions for those voters, read from git.
 */
import { execFileSync } from "node:child_process";
import { registerHooks } from "node:module";
import { LAST_RELEASE } from "../../setup/last-release.ts";

const ROOT = new URL("../../../", import.meta.url);
const RELEASED = "?released";
const voters = (process.env["MIRRORFARM_RELEASED"] ?? "").split(",");
if (!voters.every((voter) => ["a", "b", "witness"].includes(voter))) {
  throw new Error("MIRRORFARM_RELEASED must list some of a, b and witness");
}

const DISPATCHERS: Readonly<Record<string, string>> = {
  "model/quorum/node.ts": `
    import { decideNode as released } from "./node.ts${RELEASED}";
    import { decideNode as current } from "./node.ts?current";
    const voters = ${JSON.stringify(voters)};
    export const decideNode = (state, event, nowMs) =>
      (voters.includes(state.config.self) ? released : current)(state, event, nowMs);`,
  "model/quorum/decide-vote.ts": `
    export * from "./decide-vote.ts${voters.includes("witness") ? RELEASED : "?current"}";`,
};

registerHooks({
  resolve(specifier, context, nextResolve) {
    if (!context.parentURL?.endsWith(RELEASED)) return nextResolve(specifier, context);
    return { url: `${new URL(specifier, context.parentURL)}${RELEASED}`, shortCircuit: true };
  },
  load(url, context, nextLoad) {
    const path = url.slice(ROOT.href.length);
    const source = path.endsWith(RELEASED) ? readReleased(path) : DISPATCHERS[path];
    if (source === undefined) return nextLoad(url, context);
    return { format: "module-typescript", source, shortCircuit: true };
  },
});

function readReleased(path: string): string {
  const file = `${LAST_RELEASE}:${path.replace(RELEASED, "")}`;
  return execFileSync("git", ["show", file], { cwd: ROOT, encoding: "utf8" });
}
