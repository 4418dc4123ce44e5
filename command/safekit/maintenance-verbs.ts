import { clusterVerb } from "./configuration-verbs.ts";
import { type Invocation, usageError } from "./invocation.ts";
import type { Verb } from "./verb.ts";

const suspendOn =
  (group: string) =>
  (call: Invocation, host: string): Promise<number> => {
    const [word = ""] = call.words;
    const change = { on: "enable", resume: "enable", off: "disable", suspend: "disable" }[word];
    if (change === undefined)
      throw usageError(`${group} ${word} does not support -H: run it on each node`);
    return call.mirrorfarm("checker", change, call.moduleId, group, "--node", host);
  };

function failover(call: Invocation, ...options: string[]): Promise<number> {
  const change = call.words[0] === "off" ? ["on", "--for", "7d"] : ["off"];
  return call.mirrorfarm("module", "maintenance", ...change, call.moduleId, ...options);
}

export const MAINTENANCE_VERBS: readonly Verb[] = [
  {
    name: "errd",
    usage: "on|off|list|enable CLASS|disable CLASS",
    words: /^(on|off|suspend|resume|list|(en|dis)able \S+)$/,
    run: (call) => call.send("errd"),
    remote: suspendOn("errd"),
  },
  {
    name: "checker",
    usage: "on|off",
    words: /^(on|off)$/,
    differs: "the checkers keep reporting, but trigger no action",
    run: (call) => call.send("checker"),
    remote: suspendOn("checker"),
  },
  {
    name: "boot",
    usage: "on|off|status",
    words: /^(on|off|status)$/,
    async run(call) {
      if (call.namedModule !== undefined || call.words[0] !== "status")
        return await call.send("boot");
      const modules = await call.allReports();
      const codes = await Promise.all(
        modules.map(({ moduleId }) => call.send("boot", { moduleId })),
      );
      return Math.max(0, ...codes);
    },
  },
  {
    name: "failover",
    usage: "on|off",
    words: /^(on|off)$/,
    differs: "`off` starts 7 days of maintenance mode, which also suspends checker actions",
    run: (call) => failover(call, "--local"),
    remote: (call) => failover(call),
    everywhere: failover,
  },
  {
    name: "-r saferpc_send",
    usage: "vipd SETGROUPS all all all|none none none",
    words: /^vipd SETGROUPS (all all all|none none none)$/,
    run: (call) => call.send("traffic", { words: [call.words[2] === "all" ? "on" : "off"] }),
  },
  clusterVerb("rfsverify", "replication verify", (call) => [call.moduleId]),
];
