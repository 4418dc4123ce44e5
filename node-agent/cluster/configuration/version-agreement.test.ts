import { expect, test } from "vitest";
import { ProblemList } from "../../platform/reports/problem-list.ts";
import type { SessionKey } from "../../storage/engine-port.ts";
import { VersionAgreement } from "./version-agreement.ts";

const V1 = { version: 1, sha256: "1".repeat(64), layout: "a" };
const V2 = { version: 2, sha256: "2".repeat(64), layout: "a" };
const session = (id: number): SessionKey => ({
  sessionId: Uint8Array.of(id),
  replicationKey: Uint8Array.of(id),
  peerId: "node2",
});

function open(own: { readonly replaces?: string } = {}) {
  const keys = new Set<SessionKey>();
  const problems = new ProblemList(() => undefined);
  const data = {
    isServing: false,
    addSession: (key: SessionKey) => void keys.add(key),
    dropSessions: () => keys.clear(),
  };
  const installed = { ...V1, moduleId: "shop" };
  const agreement = new VersionAgreement({
    installed,
    layout: "a",
    ...own,
    peerId: "node2",
    problems,
    data,
    onMismatch: () => undefined,
  });
  agreement.onSession(session(1));
  return { agreement, keys, problems, data };
}

test("the data plane has the session key only while the peer runs the same archive", () => {
  const { agreement, keys, problems } = open();
  expect(keys.size).toBe(0);
  agreement.onPeerVersion({ ...V1, version: 7 });
  expect(keys.size).toBe(1);
  agreement.onPeerVersion(V2);
  expect(keys.size).toBe(0);
  expect(problems.all).toMatchObject([{ code: "versionMismatch", impact: "failover" }]);
  agreement.onPeerVersion(V1);
  expect([keys.size, problems.all]).toEqual([1, []]);
});

test("a new session's key waits for the peer's version, and a further session drops the old key", () => {
  const { agreement, keys } = open();
  agreement.onPeerVersion(V1);
  agreement.onPeerVersion("unknown");
  agreement.onSession(session(2));
  expect([...keys]).toEqual([session(1)]);
  agreement.onSession(session(3));
  expect(keys.size).toBe(0);
});

test("a primary never counts as behind its peer", () => {
  const { agreement, data } = open();
  agreement.onPeerVersion(V2);
  expect(agreement.isBehind(V2.sha256)).toBe(true);
  data.isServing = true;
  expect(agreement.isBehind(V2.sha256)).toBe(false);
});

test.each([
  ["this node's archive replaces the peer's", 1, { replaces: V2.sha256 }, { layout: "a" }],
  ["the peer's archive replaces this node's", 1, {}, { layout: "a", replaces: V1.sha256 }],
  ["neither archive replaces the other", 0, {}, { layout: "a" }],
  ["the peer's archive replaces a third", 0, {}, { layout: "a", replaces: "3".repeat(64) }],
  ["the peer's replaced archive has other paths", 0, { replaces: V2.sha256 }, { layout: "b" }],
  ["the peer's new archive has other paths", 0, {}, { layout: "b", replaces: V1.sha256 }],
])("if %s, the data plane has %i session keys", (_, count, own, peer) => {
  const { agreement, keys } = open(own);
  agreement.onPeerVersion({ ...V2, ...peer });
  expect(keys.size).toBe(count);
});

test("a secondary keeps the replaced version, so that a failed switchover can return to it", () => {
  const { agreement } = open();
  agreement.onPeerVersion({ ...V2, layout: "a", replaces: V1.sha256 });
  expect(agreement.isBehind(V2.sha256)).toBe(false);
});
