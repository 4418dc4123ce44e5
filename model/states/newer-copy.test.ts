import { expect, test } from "vitest";
import type { ModuleReport, ReplicationFacts } from "../contract/agent/report.ts";
import { checkResultOf } from "../directories/check-result.ts";
import { checkIdentity } from "../directories/identity.ts";
import { copyEvidence } from "../quorum/copy-evidence.ts";
import { newerCopyText, stillServingText } from "./newer-copy.ts";

const NOON = Date.UTC(2026, 0, 1, 12);
const HOUR = 3_600_000;
const EARLIER = { currentAtMs: NOON - HOUR };

function waiting(nodeId: string, facts: Partial<ReplicationFacts> = {}, outdated = true) {
  const report: ModuleReport = {
    moduleId: "db",
    mode: "mirror",
    state: "WAIT",
    readiness: "NotReady",
    why: "",
    sinceMs: 0,
    quorum: { epoch: 2, primary: "a", inSync: ["a"], outdated, grant: null, fenced: false },
    replication: { attached: false, lagMs: 0, backlogBytes: 0, resync: null, trees: [], ...facts },
    vips: [],
    resources: [],
    configurationVersion: 1,
  };
  return { nodeId, report, silent: false, receivedAtMs: NOON + 2 * HOUR };
}

test.each([
  ["a later date", { currentAtMs: NOON + HOUR }, /^a has the newer copy: .*13:00.*--to a`/],
  ["an older snapshot", { ...EARLIER, copy: "replaced" }, /^b has the newer .*11:00.*--to b`/],
  ["only an earlier date", EARLIER, /^a has the newer copy if .* original.*11:00.*choose b/],
  ["a date in the future", { currentAtMs: NOON + 9 * HOUR }, /^The newer copy is unknown: .*clock/],
  ["almost the same date", { currentAtMs: NOON + 4000 }, /^The newer copy is unknown: the files/],
  ["no date", {}, /^a has the newer copy: it was the last primary\. Check/],
  ["a blank disk", { copy: "replaced" }, /^The newer copy is on the original disk of a.*--to b`/],
])("the copies are compared when the last primary has %s", (_, facts, expected) => {
  const nodes = [waiting("a", facts), waiting("b", { currentAtMs: NOON })];
  expect(newerCopyText("db", "a", nodes)).toMatch(expected);
});

test.each([
  ["a disk that is not mounted", "/data", {}],
  ["old files beneath an absent mount", "/data", EARLIER],
  ["a new directory", null, {}],
])("the outdated peer is not called newer when the last primary has %s", (_, absentMount, date) => {
  const found = checkIdentity({ path: "/data", owner: "", record: null, facts: null, absentMount });
  const { status, problem } = checkResultOf([found], false, {
    moduleId: "db",
    nodeId: "a",
    peerId: "b",
    primaryId: "a",
  });
  const last = waiting("a", { ...date, copy: copyEvidence(status, false) }, false);
  last.report.problems = problem === null ? [] : [problem];
  const text = newerCopyText("db", "a", [last, waiting("b", { currentAtMs: NOON })]);
  expect(text).toMatch(/^The newer copy is on the original disk of a.*Only if/);
});

test("an inconsistent copy is never recommended", () => {
  const other = waiting("b", { currentAtMs: NOON + HOUR, halfWritten: true });
  expect(newerCopyText("db", "a", [waiting("a", { currentAtMs: NOON }), other])).toMatch(/--to a/);
  expect(newerCopyText("db", "a", [waiting("a", { copy: "replaced" }), other])).toMatch(/unknown/);
});

test("an unreachable last primary has the newer copy, and may still be serving", () => {
  const nodes = [{ ...waiting("a", {}, false), silent: true }, waiting("b")];
  expect(newerCopyText("db", "a", nodes)).toMatch(/^a has the newer copy, because/);
  expect(stillServingText("b", nodes)).toMatch(/^a may still be serving and must be powered off/);
  expect(stillServingText("b", [waiting("a"), waiting("b")])).toBeNull();
});

test("there is no advice while a node can start by itself", () => {
  expect(newerCopyText("db", "a", [waiting("a", {}, false), waiting("b")])).toBeNull();
  expect(newerCopyText("db", "a", [waiting("a", { identities: {} }), waiting("b")])).toBeNull();
});
