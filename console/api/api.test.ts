import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { clusterApi } from "#model/contract/routes/cluster.ts";
import { inspectionApi } from "#model/contract/routes/inspection.ts";
import { until } from "#model/testing/until.ts";
import { FakeControlPlane } from "../testing/fake-control-plane.ts";
import { NOW_MS, snapshotOf } from "../testing/scenarios.ts";
import { ApiClient, describeProblem } from "./client.ts";
import { ClusterFeed, type FeedPorts } from "./cluster-feed.ts";
import { EVENTS_KEPT_MAX, fromSnapshot, withChange, withEvent, withPoll } from "./cluster-state.ts";
import { livenessOf } from "./liveness.ts";
import { FrameReader } from "./server-sent-events.ts";

describe("frames of a stream", () => {
  test("are parsed alike wherever the input is split", () => {
    const text =
      'retry: 2000\n\n: ping\n\nid: 4\nevent: event\ndata: {"a":1}\n\nevent: change\r\ndata: x\r\ndata: y\r\n\r\n';
    const expected = new FrameReader().read(text);
    expect(expected).toEqual([
      { event: "event", data: '{"a":1}' },
      { event: "change", data: "x\ny" },
    ]);
    for (let cut = 1; cut < text.length; cut += 1) {
      const reader = new FrameReader();
      const frames = [...reader.read(text.slice(0, cut)), ...reader.read(text.slice(cut))];
      expect(frames).toEqual(expected);
    }
  });

  test("are rejected above the size limit", () => {
    const reader = new FrameReader();
    const chunk = `data: ${"x".repeat(4 * 1024 * 1024)}`;
    expect(() => {
      for (let turn = 0; turn < 4; turn += 1) reader.read(chunk);
    }).toThrow("exceeds the size limit");
  });
});

describe("the state of a cluster", () => {
  const state = fromSnapshot(snapshotOf("normal"), NOW_MS - 500);
  const fake = new FakeControlPlane("normal");
  const next = fake.emit("one more");

  test("appends the next event, ignores a duplicate and rejects a gap", () => {
    const extended = withEvent(state, next);
    expect(extended.ok && extended.value.events.at(-1)).toBe(next);
    expect(withEvent(state, { ...next, seq: state.seq })).toEqual({ ok: true, value: state });
    expect(withEvent(state, { ...next, seq: next.seq + 1 })).toEqual({ ok: false, error: "gap" });
  });

  test("keeps a bounded number of events", () => {
    let grown = state;
    for (let seq = state.seq + 1; seq <= EVENTS_KEPT_MAX + 50; seq += 1) {
      const result = withEvent(grown, { ...next, seq });
      if (result.ok) grown = result.value;
    }
    expect(grown.events).toHaveLength(EVENTS_KEPT_MAX);
    expect(grown.events.at(-1)?.seq).toBe(EVENTS_KEPT_MAX + 50);
  });

  test("applies replacements and removals", () => {
    const [module] = snapshotOf("down").modules;
    if (module === undefined) throw new Error("no module");
    const changed = withChange(state, module);
    expect(changed.modules.map(({ health }) => health)).toEqual(["Down"]);
    expect(withChange(changed, { part: "removed", revision: 99, id: "shop" }).modules).toEqual([]);
    const settings = { ...state.cluster.settings, nodes: state.cluster.settings.nodes.slice(0, 1) };
    const shrunk = withChange(state, { ...state.cluster, settings });
    expect(shrunk.nodes.map(({ id }) => id)).toEqual(["node1"]);
    const removed = withEvent(state, { ...next, kind: "configurationRemoved" });
    expect(removed.ok && removed.value.modules).toEqual([]);
  });

  test("records the browser's clock offset", () => {
    expect(state.clockOffsetMs).toBe(500);
  });

  test("accepts a poll only if it continues the current state", () => {
    const head = { storeId: "s", serverTimeMs: NOW_MS, lastSeq: next.seq, revision: 11 };
    const response = { ...head, snapshot: null, events: [next], changes: [] };
    const polled = withPoll(state, response, NOW_MS);
    expect(polled.ok && [polled.value.seq, polled.value.revision]).toEqual([next.seq, 11]);
    expect(withPoll(null, response, NOW_MS).ok).toBe(false);
  });
});

describe("the connection status text", () => {
  const statusText = (kind: "streaming" | "polling" | "broken", silentMs: number) =>
    livenessOf({ kind, receivedAtMs: 0, problem: null }, silentMs, () => "17:46:02").text;

  test.each([
    ["streaming", 1_000, "Live"],
    ["streaming", 26_000, "Reconnecting… 26 s"],
    ["streaming", 60_000, "Stale since 17:46:02"],
    ["polling", 1_000, "Polling every 5 s"],
    ["broken", 3_000, "Reconnecting… 3 s"],
    ["broken", 61_000, "Stale since 17:46:02"],
  ] as const)("%s, silent for %i ms: %s", (kind, silentMs, text) => {
    expect(statusText(kind, silentMs)).toBe(text);
  });
});

describe("the feed", () => {
  let fake: FakeControlPlane;
  beforeEach(() => {
    fake = new FakeControlPlane("normal");
  });

  const open = (overrides: Partial<FeedPorts> = {}) => {
    const api = new ApiClient(async (path, init) => fake.app.request(path, init));
    const ports: FeedPorts = {
      api,
      nowMs: () => performance.now(),
      isHidden: () => false,
      pause: (ms, signal) =>
        new Promise((resolve) => {
          const timer = setTimeout(resolve, Math.min(ms, 20));
          signal.addEventListener("abort", () => resolve(clearTimeout(timer)), { once: true });
        }),
      ...overrides,
    };
    const feed = new ClusterFeed("prod", ports);
    const abort = new AbortController();
    const running = feed.run(abort.signal);
    onTestFinished(async () => {
      abort.abort();
      await running;
    });
    return feed;
  };

  test("resumes after a disconnect without duplicate or missing events", async () => {
    let isUnreachable = false;
    const api = new ApiClient(async (path, init) => {
      if (isUnreachable) throw new TypeError("fetch failed");
      return fake.app.request(path, init);
    });
    const feed = open({ api });
    await until(() => feed.view().state !== null);
    isUnreachable = true;
    fake.dropStreams();
    await until(() => feed.view().link.kind === "broken");
    for (let count = 0; count < 3; count += 1) fake.emit(`while unreachable ${count}`);
    isUnreachable = false;
    await until(() => feed.view().state?.seq === 13);
    const seqs = feed.view().state?.events.map(({ seq }) => seq);
    expect(seqs).toEqual(Array.from({ length: 13 }, (_, index) => index + 1));
    expect(fake.streamsOpened.at(-1)).toBe("10");
  });

  test("polls while the page is hidden, and holds no connection then", async () => {
    const feed = open({ isHidden: () => true });
    await until(() => feed.view().link.kind === "polling");
    fake.emit("emitted while hidden");
    await until(() => feed.view().state?.events.at(-1)?.text === "emitted while hidden");
    expect(fake.streamsOpened).toEqual([]);
  });

  test("without a stream polls every second, and slows down when idle", async () => {
    const rateLimited = {
      code: "tooMany",
      message: "no streams here",
      remedy: "",
      requestId: "req_1",
    };
    const api = new ApiClient(async (path, init) =>
      path.includes("/stream")
        ? Response.json(rateLimited, { status: 429 })
        : fake.app.request(path, init),
    );
    let skippedMs = 0;
    const feed = open({ api, nowMs: () => performance.now() + skippedMs });
    const isPolling = (pollMs: number) => () => feed.view().link.pollMs === pollMs;
    await until(isPolling(1_000));
    skippedMs = 10 * 60_000;
    await until(isPolling(5_000));
    fake.emit("node1 leads");
    await until(isPolling(1_000));
    expect(feed.view().state?.events.at(-1)?.text).toBe("node1 leads");
  });

  test("reconnects when the stream goes silent", async () => {
    let skippedMs = 0;
    const feed = open({ nowMs: () => performance.now() + skippedMs });
    await until(() => feed.view().state !== null);
    skippedMs = 26_000;
    await until(() => fake.streamsOpened.length >= 2);
  });

  test("reports that the user is signed out", async () => {
    fake.isSignedIn = false;
    const feed = open();
    await until(() => feed.view().link.problem !== null);
    expect(feed.view().link.problem).toEqual({ kind: "signedOut" });
  });
});

describe("a request that gets no complete response", () => {
  const breaking = (status: number, error: Error) => (): Response =>
    new Response(new ReadableStream({ pull: (stream) => stream.error(error) }), { status });
  const TIMEOUT = new DOMException("signal timed out", "TimeoutError");
  const failing = (): never => {
    throw TIMEOUT;
  };

  test.each<[string, () => Response, string]>([
    ["a timeout before the headers", failing, "did not respond in time"],
    ["a timeout within the body", breaking(200, TIMEOUT), "did not respond in time"],
    ["a timeout within an error's body", breaking(409, TIMEOUT), "did not respond in time"],
    ["a gateway's timeout", () => new Response("", { status: 504 }), "did not respond in time"],
    [
      "a proxy's request timeout",
      () => new Response("", { status: 408 }),
      "did not respond in time",
    ],
    ["a gateway's throttling", () => new Response("{}", { status: 429 }), "is overloaded"],
    ["a broken connection", breaking(200, new TypeError("network error")), "is unreachable"],
    ["a page instead of JSON", () => new Response("<html>"), "Unexpected response"],
  ])("is described by its cause: %s", async (_, respond, text) => {
    const response = await new ApiClient(async () => respond()).call(clusterApi.list);
    expect(response.ok || describeProblem(response.error)).toContain(text);
  });
});

test("a request that is in progress is repeated with its key until the node has answered", async () => {
  const [keys, progress]: [unknown[], string[]] = [[], []];
  const busy = { code: "inProgress", message: "node1 is busy", remedy: "", requestId: "r" };
  const api = new ApiClient(async (_, init) =>
    keys.push(new Headers(init?.headers).get("resume-key")) === 1
      ? Response.json(busy, { status: 409 })
      : Response.json({ services: [], next: null }),
  );
  const request = { method: "GET", path: "/" } as const;
  const outcome = await api.send(inspectionApi.services, request, {}, (text) =>
    progress.push(text),
  );
  expect([outcome.ok, progress]).toEqual([true, ["node1 is busy"]]);
  expect(keys).toEqual([expect.any(String), keys[0]]);
});
