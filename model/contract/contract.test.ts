import { describe, expect, test } from "vitest";
import * as z from "zod/mini";
import { EnrolmentToken, parseEnrolmentToken } from "./access/enrolment.ts";
import { canonicalRequest, parseSigner } from "./access/signature.ts";
import { CommandRequest, NodeCommand, Operation } from "./agent/commands.ts";
import { NodeReport } from "./agent/report.ts";
import { VoteAnswerSchema, VoteRequestSchema, WitnessRecordSchema } from "./agent/votes.ts";
import { NodeConfiguration } from "./cluster/configuration.ts";
import { Address, ClusterName, ModuleName, Sentence } from "./common.ts";
import { ApiError, ERROR_STATUS } from "./errors.ts";
import { EVENT_KINDS, EventDraft, EventRecord } from "./status/events.ts";
import { FailoverPicture } from "./status/failover.ts";
import { Changes, ClusterSnapshot } from "./status/snapshot.ts";

describe("names", () => {
  test.each(["node1", "a", "n-1.zone", "0"])("%s is a valid cluster or node name", (name) => {
    expect(ClusterName.safeParse(name).success).toBe(true);
  });
  test.each(["", "Node1", "-a", "a-", "a/b", "a..", "ä", "a\n", "x".repeat(64), "a b"])(
    "%j is an invalid cluster or node name",
    (name) => {
      expect(ClusterName.safeParse(name).success).toBe(false);
    },
  );
  test.each(["", ".", "..", "a.b", "a/b", "-a", "a\n", "__proto__"])(
    "%j is an invalid module name",
    (name) => {
      expect(ModuleName.safeParse(name).success).toBe(false);
    },
  );
  test.each(["10.0.0.1", "fe80::1%eth0", "db.example"])("%s is an address", (text) => {
    expect(Address.safeParse(text).success).toBe(true);
  });
  test.each(["", "a b", "10.0.0.1\n", "$(id)", "a;b"])("%j is an invalid address", (text) => {
    expect(Address.safeParse(text).success).toBe(false);
  });
});

describe("the canonical request", () => {
  const request = {
    method: "POST",
    path: "/v1/nodes/self/report",
    bodySha256: "ab",
    timeMs: 1,
    nonce: "n",
    node: "prod/node1",
  };
  test("has a fixed format", () => {
    expect(canonicalRequest(request)).toBe(
      "mirrorfarm-request-1\nPOST\n/v1/nodes/self/report\nab\n1\nn\nprod/node1",
    );
  });
  test("names its signer by cluster and node", () => {
    expect(parseSigner("prod/node1")).toEqual({ clusterId: "prod", nodeId: "node1" });
    for (const text of ["prod", "prod/", "/node1", "a/b/c", "PROD/node1", ""]) {
      expect(parseSigner(text)).toBeNull();
    }
  });
});

describe("tokens", () => {
  const token = `mft1.${"a".repeat(43)}.${"0".repeat(64)}`;
  test.each(["", "mft2.x.y", token.slice(1), `${token}0`, token.toUpperCase()])(
    "%j is rejected",
    (text) => {
      expect(EnrolmentToken.safeParse(text).success).toBe(false);
      expect(parseEnrolmentToken(text)).toBeNull();
    },
  );
});

describe("events", () => {
  const draft = { id: "e1", atMs: 1, kind: "stateChanged", severity: "S", text: "changed" };
  test("accept only flat, bounded data", () => {
    expect(EventDraft.safeParse({ ...draft, data: { from: "WAIT", epoch: 3 } }).success).toBe(true);
    expect(EventDraft.safeParse({ ...draft, data: { a: { b: 1 } } }).success).toBe(false);
    const many = Object.fromEntries(Array.from({ length: 21 }, (_, i) => [`k${i}`, i]));
    expect(EventDraft.safeParse({ ...draft, data: many }).success).toBe(false);
    expect(EventDraft.parse({ ...draft, text: "x".repeat(1001) }).text).toHaveLength(1000);
  });
  test("drop unknown fields from newer agents", () => {
    expect(EventDraft.parse({ ...draft, mood: "good" })).toEqual(draft);
  });
  test("have kind constants that equal their keys", () => {
    for (const [key, kind] of Object.entries(EVENT_KINDS)) expect(kind).toBe(key);
  });
});

describe("long text", () => {
  test("is truncated only above the limit", () => {
    expect(Sentence.parse("x".repeat(1000))).toBe("x".repeat(1000));
    expect(Sentence.parse("x".repeat(1001))).toBe(`${"x".repeat(999)}…`);
  });
  test("loses a command that does not fit", () => {
    expect(Sentence.parse(`run \`rm -r ${"/a".repeat(500)}\``)).toBe("run …");
  });
  test("is refused as a user's input", () => {
    const request = (reason: string) => CommandRequest.safeParse({ kind: "stop", reason });
    expect(request("x".repeat(1000)).success).toBe(true);
    expect(request("x".repeat(1001)).success).toBe(false);
  });
});

describe("wire schemas", () => {
  test.each<[string, z.ZodMiniType]>([
    ["report", NodeReport],
    ["event", EventRecord],
    ["snapshot", ClusterSnapshot],
    ["changes", Changes],
    ["configuration", NodeConfiguration],
    ["command", NodeCommand],
    ["operation", Operation],
    ["failover", FailoverPicture],
    ["error", ApiError],
    ["vote request", VoteRequestSchema],
    ["vote answer", VoteAnswerSchema],
    ["witness record", WitnessRecordSchema],
  ])("%s converts to JSON Schema and rejects empty or primitive values", (_name, schema) => {
    expect(z.toJSONSchema(schema, { unrepresentable: "any" })).toBeTypeOf("object");
    for (const value of [null, undefined, 1, "x", [], {}]) {
      expect(schema.safeParse(value).success).toBe(false);
    }
  });

  test("epochs must be non-negative safe integers", () => {
    const grant = {
      kind: "grant",
      id: "r1",
      nodeId: "node1",
      moduleId: "shop",
      storeId: "s",
      version: 1,
      pairDecision: null,
      inSync: ["node1"],
    };
    expect(VoteRequestSchema.safeParse({ ...grant, epoch: 3 }).success).toBe(true);
    for (const epoch of ["3", 1.5, -1, 2 ** 53, Number.NaN, null]) {
      expect(VoteRequestSchema.safeParse({ ...grant, epoch }).success).toBe(false);
    }
  });

  test("every error code maps to an HTTP error status", () => {
    for (const status of Object.values(ERROR_STATUS)) expect(status).toBeGreaterThanOrEqual(400);
  });
});
