import { expect, test } from "vitest";
import type { NodeView } from "#model/contract/status/snapshot.ts";
import { addressError, joinChecks, joinLine, nextNodeName, nodeNameError } from "./join-checks.ts";

const NODE: NodeView = {
  part: "node",
  revision: 1,
  id: "node1",
  addresses: { default: "10.0.0.11" },
  enrolled: true,
  certificateEndsAtMs: null,
  agentVersion: "1.0.0",
  bootId: null,
  instanceId: null,
  lastReportAtMs: 1,
  silent: false,
  clockOffsetMs: 3,
  links: [],
  warnings: [],
};
const outcomes = (change: Partial<NodeView>, isStale = false) =>
  joinChecks({ ...NODE, ...change }, isStale).map(({ outcome }) => outcome);

test("a node's checks pass only with a current report", () => {
  expect(outcomes({})).toEqual(["success", "success", "success"]);
  expect(outcomes({}, true)).toEqual(["pending"]);
  expect(outcomes({ enrolled: false })).toEqual(["pending"]);
  expect(outcomes({ silent: true })).toEqual(["success", "error"]);
  expect(outcomes({ clockOffsetMs: -9_000 })).toContain("warning");
});

test("a new node cannot take another node's name or address", () => {
  expect(nodeNameError("node1", [NODE])).toContain("node replace");
  expect(nodeNameError("node1", [{ ...NODE, enrolled: false }])).toBeNull();
  for (const address of ["10.0.0.11", "10.0.0", "10.0.0.256", "db:7401", "a b", ""]) {
    expect(addressError(address, [NODE]), address).not.toBeNull();
  }
  for (const address of ["10.0.0.12", "fe80::1%eth0", "db.example.com"]) {
    expect(addressError(address, [NODE]), address).toBeNull();
  }
});

test("there is no join line for a control plane that the node cannot reach", () => {
  const token = { id: "t", token: "x", node: "node1", expiresAtMs: 0, joinCommand: "line" };
  expect(joinLine({ ...token, agentUrl: "https://127.0.0.1:7443" }, NODE)).toBeNull();
  expect(joinLine({ ...token, agentUrl: "https://10.0.0.10:7443" }, NODE)).toBe("line");
});

test("the proposed name is that of a declared node without an address, or else the next free one", () => {
  const vacant = { ...NODE, id: "node2", enrolled: false, addresses: {} };
  expect(nextNodeName([NODE, vacant])).toBe("node2");
  expect(nextNodeName([NODE, vacant], ["node2"])).toBe("node3");
  expect(nextNodeName([NODE, { ...vacant, addresses: { default: "10.0.0.12" } }])).toBe("node3");
});
