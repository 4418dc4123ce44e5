import { describe, expect, test } from "vitest";
import type { CommandRequest } from "#model/contract/agent/commands.ts";
import type { ModuleEntry } from "#model/contract/cluster/configuration.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import type { WitnessRecord } from "#model/quorum/record.ts";
import { moduleEntry } from "../../testing/put-cluster.ts";
import { witnessRecord } from "../../testing/witness-record.ts";
import { planCommand } from "./plan-command.ts";

const shop: ModuleEntry = moduleEntry("shop");
const record = witnessRecord(7, "node1", { version: 3 });
const HEALTHY = { isUnreachable: () => false, lossOf: () => null, difference: null };
const plan = (request: CommandRequest, module = shop, witness: WitnessRecord | null = record) =>
  planCommand(module, witness, request);
const phases = (request: CommandRequest) => {
  const planned = plan(request);
  return planned.ok ? planned.value.phases : planned.error.code;
};

describe("a command", () => {
  test.each<[string, CommandRequest, unknown]>([
    ["start goes to all nodes at once", { kind: "start" }, [["node1", "node2"]]],
    ["start of one node", { kind: "start", node: "node2" }, [["node2"]]],
    ["stop takes the secondary first", { kind: "stop" }, [["node2"], ["node1"]]],
    ["stop of one node", { kind: "stop", node: "node1" }, [["node1"]]],
    ["restart goes to the primary", { kind: "restart" }, [["node1"]]],
    ["switchover goes to the primary", { kind: "switchover" }, [["node1"]]],
    ["switchover to the current primary", { kind: "switchover", node: "node1" }, "refused"],
    ["start of a node outside the module", { kind: "start", node: "node3" }, "badRequest"],
    ["a stale epoch", { kind: "stop", seenEpoch: 6 }, "stale"],
    ["the current epoch", { kind: "stop", seenEpoch: 7, node: "node2" }, [["node2"]]],
    ["force without confirmation", { kind: "force-primary", node: "node2" }, "refused"],
    [
      "force confirmed with another name",
      { kind: "force-primary", node: "node2", confirm: "shop2" },
      "refused",
    ],
    ["force confirmed", { kind: "force-primary", node: "node2", confirm: "shop" }, [["node2"]]],
    ["force without a node", { kind: "force-primary", confirm: "shop" }, "badRequest"],
    [
      "full resync of the source",
      { kind: "full-resync", node: "node1", confirm: "shop" },
      "refused",
    ],
    ["verify goes to the primary", { kind: "verify" }, [["node1"]]],
    ["a comparison on one node", { kind: "verify", node: "node2" }, "badRequest"],
    ["hold of the secondary", { kind: "hold", node: "node2", forMs: 1000 }, [["node2"]]],
    ["hold of the primary", { kind: "hold", node: "node1", forMs: 1000 }, "refused"],
    ["hold without a duration", { kind: "hold", node: "node2" }, "badRequest"],
  ])("%s", (_name, request, expected) => {
    expect(phases(request)).toEqual(expected);
  });

  test("a switchover during a machine's patch needs a confirmation", () => {
    const observed = { ...HEALTHY, isPatching: (id: string) => id === "node1" };
    const isPlanned = (confirm?: string) =>
      planCommand(shop, record, { kind: "switchover", confirm }, observed).ok;
    expect([isPlanned(), isPlanned("shop")]).toEqual([false, true]);
  });

  test("names the new primary of a switchover", () => {
    const planned = plan({ kind: "switchover" });
    expect(planned.ok && planned.value.node).toBe("node2");
  });

  test("to switch over to a differing copy requires confirmation", () => {
    const observed = { ...HEALTHY, difference: "the copies differ" };
    const unconfirmed = planCommand(shop, record, { kind: "switchover" }, observed);
    expect(unconfirmed).toMatchObject({ ok: false, error: { message: "the copies differ" } });
    const confirmed = planCommand(shop, record, { kind: "switchover", confirm: "shop" }, observed);
    expect(confirmed).toMatchObject({ ok: true, value: { node: "node2" } });
  });

  test("sends a repair to the primary, if both nodes are in sync", () => {
    const request: CommandRequest = { kind: "repair", dataFrom: "node2", paths: ["/srv/a"] };
    expect(plan(request)).toEqual({ ok: true, value: { phases: [["node1"]] } });
    const refusals = [
      plan({ kind: "repair", dataFrom: "node2" }),
      plan({ ...request, dataFrom: "node3" }),
      plan(request, shop, { ...record, inSync: ["node1"] }),
    ];
    expect(refusals.map((planned) => planned.ok || planned.error.message)).toEqual([
      "repair needs paths, and the node with the correct version",
      "node3 is not a node of module shop",
      "node2 is down or not in sync",
    ]);
  });

  test("to switch over a farm is refused", () => {
    const farm: ModuleEntry = { ...shop, mode: "farm" };
    const planned = plan({ kind: "switchover" }, farm, null);
    expect(planned.ok ? "" : planned.error.message).toContain("mirror");
  });

  test.each<[string, CommandRequest, unknown]>([
    ["stops everywhere at once", { kind: "stop" }, [["node1", "node2"]]],
    ["restarts one node after the other", { kind: "restart" }, [["node1"], ["node2"]]],
    ["restarts one node", { kind: "restart", node: "node2" }, [["node2"]]],
    ["drains one node", { kind: "drain", node: "node2" }, [["node2"]]],
    ["is not drained as a whole", { kind: "drain" }, "badRequest"],
    ["is in maintenance everywhere", { kind: "maintenance-on", forMs: 1000 }, [["node1", "node2"]]],
    ["has no copies to compare", { kind: "verify" }, "refused"],
  ])("a farm %s", (_name, request, expected) => {
    const planned = plan(request, { ...shop, mode: "farm" }, null);
    expect(planned.ok ? planned.value.phases : planned.error.code).toEqual(expected);
  });
});

test.each(["ownersDiffer", "startCheckFailed"])(
  "a switchover to a node with %s needs a confirmation while the service is up",
  (code) => {
    const isPlanned = (request: CommandRequest, primaryProblems: NodeProblem[] = []): boolean =>
      planCommand(shop, record, request, {
        ...HEALTHY,
        problemsOf: (node) =>
          node === "node1" ? primaryProblems : [{ code, impact: "failover", text: "ids" }],
      }).ok;
    const startFailed = { code: "startFailed", impact: "service", text: "exited 1" } as const;
    expect(isPlanned({ kind: "switchover" })).toBe(false);
    expect(isPlanned({ kind: "switchover", confirm: "shop" })).toBe(true);
    expect(isPlanned({ kind: "switchover" }, [startFailed])).toBe(true);
  },
);

test.each([
  [["node1"], [["node1", "node2"]]],
  [
    ["node1", "node2"],
    [["node2"], ["node1"]],
  ],
])(
  "with %j in sync, a stop waits for a silent secondary only if it could take over",
  (inSync, phases) => {
    const observed = { ...HEALTHY, isUnreachable: (node: string) => node === "node2" };
    expect(planCommand(shop, { ...record, inSync }, { kind: "stop" }, observed)).toMatchObject({
      value: { phases },
    });
  },
);
