import { createHash, generateKeyPairSync, randomBytes, sign } from "node:crypto";
import { beforeEach, describe, expect, test } from "vitest";
import { canonicalRequest } from "#model/contract/access/signature.ts";
import { type IncomingRequest, SignatureVerifier } from "./request-signature.ts";

const NOW_MS = 1_800_000_000_000;
const keys = generateKeyPairSync("ec", { namedCurve: "P-256" });
const publicKey = keys.publicKey.export({ format: "der", type: "spki" }).toString("base64");

const findKey = async (clusterId: string, nodeId: string) =>
  clusterId === "prod" && nodeId === "node1" ? publicKey : null;

let nowMs: number;
let verifier: SignatureVerifier;
beforeEach(() => {
  nowMs = NOW_MS;
  verifier = new SignatureVerifier(findKey, () => nowMs);
  nowMs += 600_000;
});

interface RequestOptions {
  timeMs?: number;
  path?: string;
  node?: string;
  key?: typeof keys.privateKey;
}
function request(
  { timeMs = nowMs, node, key, path }: RequestOptions = {},
  sent: Partial<IncomingRequest> = {},
) {
  const headers = {
    node: node ?? "prod/node1",
    timeMs: `${timeMs}`,
    nonce: randomBytes(16).toString("base64url"),
  };
  const body = Buffer.from('{"a":1}');
  const text = canonicalRequest({
    method: "POST",
    path: path ?? "/v1/nodes/self/report?x=1",
    bodySha256: createHash("sha256").update(body).digest("hex"),
    timeMs,
    nonce: headers.nonce,
    node: headers.node,
  });
  const signature = sign("sha256", Buffer.from(text), {
    key: key ?? keys.privateKey,
    dsaEncoding: "ieee-p1363",
  }).toString("base64url");
  const all = { ...headers, signature };
  const header: IncomingRequest["header"] = (name) => all[name];
  return { method: "POST", path: "/v1/nodes/self/report?x=1", body, header, ...sent };
}

async function outcomeOf(incoming: IncomingRequest): Promise<string> {
  const result = await verifier.verify(incoming);
  return result.ok ? "ok" : result.error.code;
}

describe("a signed request", () => {
  test("is accepted once and rejected on replay", async () => {
    const genuine = request();
    expect(await verifier.verify(genuine)).toEqual({
      ok: true,
      value: { clusterId: "prod", nodeId: "node1" },
    });
    expect(await outcomeOf(genuine)).toBe("replayed");
  });

  test("is rejected if its method, path, query or body was altered", async () => {
    const changes: Partial<IncomingRequest>[] = [
      { method: "PUT" },
      { path: "/v1/nodes/self/commands?x=1" },
      { path: "/v1/nodes/self/report?x=2" },
      { path: "/v1/nodes/self/report" },
      { body: Buffer.from('{"a":2}') },
      { body: Buffer.alloc(0) },
    ];
    for (const change of changes) expect(await outcomeOf(request({}, change))).toBe("badSignature");
  });

  test("is rejected for another node, another cluster or another key", async () => {
    const other = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey;
    for (const signer of [{ key: other }, { node: "prod/node2" }, { node: "dev/node1" }]) {
      expect(await outcomeOf(request(signer))).toBe("badSignature");
    }
  });

  test("with too much clock skew is rejected with the server's time", async () => {
    for (const skewMs of [-300_001, 300_001]) {
      const result = await verifier.verify(request({ timeMs: nowMs + skewMs }));
      expect(result.ok ? null : result.error).toMatchObject({
        code: "clockSkew",
        serverTimeMs: nowMs,
      });
    }
    for (const skewMs of [-300_000, 300_000]) {
      expect(await outcomeOf(request({ timeMs: nowMs + skewMs }))).toBe("ok");
    }
  });

  test("is rejected if it predates the process, whose nonce cache starts empty", async () => {
    nowMs = NOW_MS + 1000;
    expect(await outcomeOf(request({ timeMs: NOW_MS - 1 }))).toBe("clockSkew");
    expect(await outcomeOf(request({ timeMs: NOW_MS }))).toBe("ok");
  });

  test("with a nonce seen before is refused for as long as its time is acceptable", async () => {
    const early = request({ timeMs: nowMs + 299_000 });
    expect(await outcomeOf(early)).toBe("ok");
    nowMs += 598_000;
    expect(await outcomeOf(request())).toBe("ok");
    expect(await outcomeOf(early)).toBe("replayed");
  });

  test("is treated as unsigned without its headers", async () => {
    const bare = { method: "GET", path: "/", body: Buffer.alloc(0), header: () => null };
    expect(await outcomeOf(bare)).toBe("notSignedIn");
  });
});

test.each([
  ["known=a%2Cb&waitMs=1", "waitMs=1&known=a,b", "ok"],
  ["known=&waitMs=1", "waitMs=1&known", "ok"],
  ["waitMs=1&known=a", "waitMs=1&known=a", "ok"],
  ["known=a&waitMs=1", "known=a%26waitMs%3D1", "badSignature"],
  ["known=a&known=b", "known=b&known=a", "badSignature"],
  ["known=a", "known=a&waitMs=1", "badSignature"],
  ["known=%25", "known=%", "badSignature"],
])("a query signed as %s and received as %s: %s", async (signed, received, expected) => {
  const sent = request({ path: `/x?${signed}` }, { path: `/x?${received}` });
  expect(await outcomeOf(sent)).toBe(expected);
});
