import { expect, test } from "vitest";
import { cases } from "../testing/length.ts";
import { fc } from "../testing/random-cases.ts";
import { BUCKETS, packetShares, type ShareNode } from "./packet-shares.ts";

const node = (nodeId: string, state: ShareNode["state"] = "accepting", power = 1): ShareNode => ({
  nodeId,
  state,
  power,
});
const bucketsOf = (self: string, nodes: readonly ShareNode[]) => packetShares(self, nodes).buckets;

test("every bucket has one owner, and the shares are roughly equal", () => {
  const nodes = ["node1", "node2", "node3"].map((id) => node(id));
  const shares = nodes.map(({ nodeId }) => bucketsOf(nodeId, nodes));
  expect(shares.flat().toSorted((a, b) => a - b)).toEqual(Array.from(Array(BUCKETS).keys()));
  for (const share of shares) expect(share.length).toBeGreaterThan(BUCKETS / 5);
});

test("when a node fails, only its buckets move", () => {
  const nodes = ["node1", "node2", "node3"].map((id) => node(id));
  const without = [node("node1"), node("node2"), node("node3", "unreachable")];
  const before = bucketsOf("node1", nodes);
  const { buckets, orphans } = packetShares("node1", without);
  expect(buckets.filter((bucket) => before.includes(bucket))).toEqual(before);
  expect(orphans).toEqual(buckets.filter((bucket) => !before.includes(bucket)));
});

test("a draining node's buckets move without becoming orphans", () => {
  const nodes = [node("node1"), node("node2", "draining")];
  expect(packetShares("node1", nodes)).toMatchObject({ orphans: [] });
  expect(bucketsOf("node1", nodes)).toHaveLength(BUCKETS);
  expect(bucketsOf("node2", nodes)).toEqual([]);
});

test("power acts as a weight, and 64 times the power takes every bucket", () => {
  const count = bucketsOf("node1", [
    node("node1", "accepting", 1),
    node("node2", "accepting", 3),
  ]).length;
  expect(count).toBeGreaterThan(BUCKETS / 8);
  expect(count).toBeLessThan(BUCKETS / 2.5);
  expect(
    bucketsOf("node1", [node("node1", "accepting", 1), node("node2", "accepting", 64)]),
  ).toEqual([]);
  expect(
    bucketsOf("node1", [node("node1", "accepting", 1), node("node2", "unreachable", 64)]),
  ).toHaveLength(256);
});

test("two nodes that see each other never share a bucket, whichever other nodes they see", async () => {
  const others = fc.uniqueArray(fc.integer({ min: 3, max: 9 }), { maxLength: 5 });
  const power = fc.constantFrom(1, 2, 5, 64, 4096);
  await fc.assert(
    fc.property(
      others,
      others,
      fc.array(power, { minLength: 10, maxLength: 10 }),
      (a, b, powers) => {
        const view = (reachable: readonly number[]) =>
          [1, 2, ...reachable].map((id) => node(`node${id}`, "accepting", powers[id]));
        const [first, second] = [bucketsOf("node1", view(a)), bucketsOf("node2", view(b))];
        expect(first.filter((bucket) => second.includes(bucket))).toEqual([]);
      },
    ),
    { numRuns: cases(60) },
  );
});
