import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { describe, expect, test } from "vitest";
import { FAILOVER } from "../testing/failover-example.ts";
import { moduleOf } from "../testing/module-of.ts";
import { NOW_MS, type Scenario, snapshotOf } from "../testing/scenarios.ts";
import { announcementOf, healthsOf } from "./announcements.ts";
import { adviceFor, byUrgency, clusterNumbers, suggestedAction } from "./attention.ts";
import { filterEvents } from "./event-filter.ts";
import { eventSentence } from "./event-sentence.ts";
import { downText, drawFailover, failoverFigures, isOrderUnsure } from "./failover-drawing.ts";
import { ageText, bytesText, durationText, listText, offsetText } from "./format.ts";
import { failoversIn } from "./history-view.ts";
import { certificateText, linkText } from "./node-status.ts";
import { quorumFacts } from "./quorum-facts.ts";
import { replicationOf } from "./replication-view.ts";
import { topologyOf } from "./topology.ts";

const facts = (scenario: Scenario) =>
  Object.fromEntries(quorumFacts(moduleOf(scenario)).map(({ label, text }) => [label, text]));

describe("design tokens", () => {
  test("are all defined by the components, so diagrams do not fall back to light colours", () => {
    const require = createRequire(import.meta.url);
    const tokens = readFileSync(require.resolve("@cloudscape-design/design-tokens"), "utf8");
    const components = dirname(require.resolve("@cloudscape-design/components/package.json"));
    const css = readFileSync(join(components, "internal/base-theme/styles.scoped.css"), "utf8");
    const names = [...tokens.matchAll(/var\((--[a-z0-9-]+)/g)].map(([, name]) => `${name}:`);
    expect(names.length).toBeGreaterThan(500);
    expect(names.filter((name) => !css.includes(name))).toEqual([]);
  });
});

describe("a mirror's quorum facts", () => {
  test.each([
    ["normal", { "In-sync set": "node1 and node2", Lease: "node1 (granted by node2)" }],
    ["recovering", { Epoch: "42", "In-sync set": "node1" }],
    ["down", { Lease: "none" }],
    ["first-start", { Epoch: "0", "In-sync set": "none" }],
  ] as const)("%s: %o", (scenario, expected) => {
    expect(facts(scenario)).toMatchObject(expected);
  });

  test("a fenced primary is shown without a lease", () => {
    const module = moduleOf("normal");
    const nodes = module.nodes.map((node) => {
      if (node.report?.quorum == null) return node;
      return {
        ...node,
        report: {
          ...node.report,
          quorum: { ...node.report.quorum, grant: null, fenced: node.nodeId === "node1" },
        },
      };
    });
    const grant = quorumFacts({ ...module, nodes }).find(({ label }) => label === "Lease");
    expect(grant).toMatchObject({ text: "none: node1 is fenced", tone: "error" });
  });
});

describe("a mirror's topology", () => {
  const topology = (scenario: Scenario, module = moduleOf(scenario), isStale = false) =>
    topologyOf(module, { nodes: snapshotOf(scenario).nodes, isStale, nowMs: NOW_MS });

  test.each([
    ["normal", "inSync", ["Replicating", "lag 3 ms"]],
    ["recovering", "resync", ["Full resync", "copying differences"]],
    ["unprotected", "broken", ["No replication"]],
    ["down", "broken", ["No replication"]],
    ["stopped", "unknown", ["No replication"]],
    ["first-start", "unknown", ["No replication"]],
  ] as const)("%s: the link is %s", (scenario, kind, label) => {
    expect(topology(scenario).link).toMatchObject({ kind, label });
  });

  test("the link points away from the primary", () => {
    const module = moduleOf("normal");
    const reversed = { ...module, nodes: module.nodes.toReversed() };
    expect(topology("normal").link?.direction).toBe("forth");
    expect(topology("normal", reversed).link?.direction).toBe("back");
  });

  test.each([
    ["normal", ["Runs the application", "Standing by"]],
    ["failing-over", ["Last report 42 s ago", "running start_prim"]],
    ["down", ["Last report 42 s ago", ""]],
  ] as const)("%s: a node's activity does not repeat the module's reason", (scenario, texts) => {
    expect(topology(scenario).nodes.map(({ activity }) => activity)).toEqual(texts);
  });

  test("only a current report shows a node as serving, and with its usage", () => {
    const meters = [{ percent: 42 }, { percent: 38 }];
    const unknown = { isServing: false, meters: [], tone: "pending" };
    expect(topology("normal").nodes[0]).toMatchObject({ isServing: true, meters });
    expect(topology("down").nodes[0]).toMatchObject(unknown);
    expect(topology("normal", moduleOf("normal"), true).nodes[0]).toMatchObject(unknown);
  });
});

test("charts mark the changes of primary in their period, but not a first start", () => {
  const { startedAtMs } = FAILOVER;
  const all = [
    FAILOVER,
    { ...FAILOVER, kind: "start" as const },
    { ...FAILOVER, startedAtMs: startedAtMs - 1 },
  ];
  expect(failoversIn({ fromMs: startedAtMs, toMs: NOW_MS }, all)).toEqual([FAILOVER]);
});

describe("a failover timeline", () => {
  const drawing = drawFailover(FAILOVER, 530);

  test("covers the whole axis in every lane", () => {
    for (const { spans } of drawing.lanes) {
      expect(spans[0]?.from).toBe(0);
      expect(spans.at(-1)?.to).toBe(1);
      for (const [index, span] of spans.entries()) {
        expect(span.to).toBeGreaterThanOrEqual(span.from);
        if (index > 0) expect(span.from).toBe(spans[index - 1]?.to);
      }
    }
  });

  test("puts marks that are close to each other into rows", () => {
    expect(drawing.marks.map(({ row }) => row)).toEqual([0, 0, 1, 0, 1, 2, 0]);
    expect(drawing.rows).toBe(3);
  });

  test("uses more rows and fewer ticks on a phone", () => {
    const narrow = drawFailover(FAILOVER, 240);
    expect(narrow.rows).toBeGreaterThan(drawing.rows);
    expect(narrow.ticks.length).toBeLessThan(drawing.ticks.length);
  });

  test("has few and round ticks, whatever the length", () => {
    for (const lengthMs of [10, 900, 2_140, 61_000, 3_600_000]) {
      const phases = [
        { kind: "start", fromMs: FAILOVER.startedAtMs, toMs: FAILOVER.startedAtMs + lengthMs },
      ] as const;
      const { ticks } = drawFailover(
        { ...FAILOVER, phases: [...phases], lanes: [], marks: [] },
        530,
      );
      expect(ticks.length).toBeGreaterThan(1);
      expect(ticks.length).toBeLessThanOrEqual(20);
    }
  });

  test("has phase durations and a title", () => {
    expect(failoverFigures(FAILOVER).map(({ text }) => text)).toEqual([
      "1.4 s",
      "120 ms",
      "620 ms",
      "2.1 s",
    ]);
    expect(drawing.title).toContain("Failover from node2 to node1");
    expect(downText(null)).toContain("not yet restored");
  });

  test("marks the order as uncertain within the clock error", () => {
    const [first, , third] = FAILOVER.marks;
    if (first === undefined || third === undefined) throw new Error("no marks");
    const near = { ...third, node: "node2", atMs: first.atMs + 2 };
    expect(isOrderUnsure(first, near)).toBe(true);
    expect(isOrderUnsure(first, { ...near, node: first.node })).toBe(false);
    expect(isOrderUnsure(first, { ...near, atMs: first.atMs + 10 })).toBe(false);
  });
});

describe("modules that need attention", () => {
  test.each([
    ["normal", "Switch over", null],
    ["unprotected", "Start on node2", null],
    ["stopped", "Start", null],
    ["first-start", "Start", null],
    ["down", null, "Bring node1 back"],
    ["recovering", null, null],
    ["failing-over", null, null],
  ] as const)("%s: button %s, advice %s", (scenario, label, advice) => {
    const module = moduleOf(scenario);
    expect(suggestedAction(module)?.label ?? null).toBe(label);
    if (advice === null) expect(adviceFor(module)).toBe(null);
    else expect(adviceFor(module)).toContain(advice);
  });

  test("are sorted worst first and counted", () => {
    const modules = [moduleOf("normal"), { ...moduleOf("down"), id: "mail" }];
    expect([...modules].sort(byUrgency).map(({ id }) => id)).toEqual(["mail", "shop"]);
    expect(clusterNumbers(modules, snapshotOf("down").nodes)).toEqual({
      protectedModules: 1,
      modules: 2,
      attention: 1,
      nodesOnline: 1,
      nodes: 2,
      lagMs: 3,
    });
  });

  test("are announced only when their health changes", () => {
    const before = healthsOf([moduleOf("normal")]);
    expect(announcementOf(new Map(), [moduleOf("normal")])).toBe(null);
    expect(announcementOf(before, [moduleOf("normal")])).toBe(null);
    expect(announcementOf(before, [moduleOf("down")])).toMatchObject({ isUrgent: true });
    expect(announcementOf(before, [moduleOf("unprotected")])?.text).toContain(
      "shop is now Unprotected. node1 is running alone",
    );
  });
});

describe("events", () => {
  const events = snapshotOf("normal").events;
  const find = (filter: Parameters<typeof filterEvents>[1]) =>
    filterEvents(events, filter, eventSentence);

  test("are found by kind, word and module", () => {
    const all = { moduleId: null, text: "", kind: "all" } as const;
    expect(find(all)).toHaveLength(events.length);
    expect(find({ ...all, kind: "problems" })).toHaveLength(2);
    expect(find({ ...all, text: "LOST node2" })).toHaveLength(1);
    expect(find({ ...all, text: "checker fails" })).toHaveLength(1);
    expect(find({ ...all, moduleId: "mail" })).toHaveLength(0);
  });
});

describe("formatting", () => {
  test.each([
    [durationText(0), "0 ms"],
    [durationText(2_140), "2.1 s"],
    [durationText(59_999), "59 s"],
    [durationText(180_000), "3 min"],
    [durationText(4_800_000), "1 h 20 min"],
    [durationText(7_200_000), "2 h"],
    [durationText(86_400_000), "24 h"],
    [durationText(5 * 86_400_000), "5 d"],
    [ageText(NOW_MS, NOW_MS - 500), "now"],
    [ageText(NOW_MS - 42_900, NOW_MS), "42 s ago"],
    [bytesText(0), "0 B"],
    [bytesText(1_536), "1.5 KiB"],
    [bytesText(118 * 1024 * 1024), "118 MiB"],
    [offsetText(-40), "−0.04 s"],
    [listText(["a", "b", "c"]), "a, b and c"],
    [certificateText(NOW_MS, NOW_MS), "expired"],
    [
      linkText({
        peer: "node2",
        network: "default",
        up: true,
        roundTripMs: 0.4,
        lossRatio: 0.02,
        lastHeardMs: 1,
      }),
      "node2 on default: 0.4 ms, 2.0 % loss",
    ],
  ])("%s", (text, expected) => {
    expect(text).toBe(expected);
  });
});

describe("replication", () => {
  const entriesOf = (name: Parameters<typeof moduleOf>[0]) =>
    replicationOf(moduleOf(name), snapshotOf(name).serverTimeMs);

  test("shows the stream's state, rates and latency", () => {
    const [primary, secondary] = entriesOf("normal");
    expect(primary?.stream).toEqual({ text: "connected for 3 h", tone: "success" });
    expect(primary?.facts).toContainEqual({ label: "Operations", text: "1241/s" });
    expect(primary?.facts).toContainEqual({
      label: "Acknowledgement latency",
      text: "p50 0.13 ms, p99 1 ms",
    });
    expect(primary?.waits[0]).toMatchObject({ label: "up to 0.13 ms", count: 1730 });
    expect(secondary?.waits).toEqual([]);
  });

  test("omits unreachable nodes", () => {
    const silent = moduleOf("down").nodes.filter((node) => node.silent);
    const shown = entriesOf("down").map(({ nodeId }) => nodeId);
    expect(silent).not.toEqual([]);
    for (const { nodeId } of silent) expect(shown).not.toContain(nodeId);
  });
});
