import { expect, test } from "vitest";
import { DATA_ANNOUNCEMENT } from "#model/contract/agent/capabilities.ts";
import { SUPPORTED_PROTOCOLS } from "#model/contract/agent/protocol.ts";
import type { Hello } from "./protocol.ts";
import { findMismatch } from "./survivor.ts";

const OLD = "it is of release 0.5.0 or earlier";

test.each([
  ["this release", DATA_ANNOUNCEMENT, null],
  ["0.6.0", { capabilities: ["ownUnmount", "snapshots", "archive", "loneCopy"] }, null],
  ["0.5.0", { capabilities: ["ownUnmount", "snapshots", "archive"] }, OLD],
  ["0.4.0", {}, OLD],
])("the adoption of a data process of %s", (_, announced, expected) => {
  const listen = { host: "127.0.0.1", port: 1 };
  const options = { moduleId: "shop", nodeId: "node1", trees: [], stateDirectory: "/s", listen };
  const hello: Hello = {
    kind: "hello",
    spoken: SUPPORTED_PROTOCOLS,
    options,
    opened: {
      port: 1,
      dataIsComplete: true,
      dataIsEmpty: false,
      uncovered: "unchanged",
      ...announced,
    },
    standing: { role: "primary", epoch: 1, isAttached: true, isPeerRequired: true },
  };
  expect(findMismatch(hello, { ...options, leaseCell: { descriptor: -1 } })).toBe(expected);
});
