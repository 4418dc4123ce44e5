import { expect, test } from "vitest";
import { IN_PLAYGROUND, whyUnsupported, whyUnsupportedFor } from "./supported-actions.ts";

const SERVICE = ["rehearsal", "manifest", "patch"];
const node = (id: string, capabilities?: string[]) => ({ id, capabilities });

test.each(["rehearse", "sync", "patch", "upgrade"] as const)(
  "%s needs the systemd service on each node whose capabilities are known",
  (action) => {
    expect(whyUnsupported(action, [node("a", SERVICE), node("b")])).toBeNull();
    expect(whyUnsupported(action, [node("a", SERVICE), node("b", ["backups"])])).toBe(
      "b must run its agent as a systemd service on Linux",
    );
  },
);

test.each(["add", "ignore", "protect", "template", "addNode"] as const)(
  "only a playground rules out %s",
  (action) => {
    expect(whyUnsupported(action, [node("a", [])])).toBeNull();
    expect(whyUnsupported(action, [node("a", ["playground"]), node("b")])).toBe(IN_PLAYGROUND);
  },
);

test("a module's actions depend on its mode, its units and only its own nodes", () => {
  const nodes = [node("a", SERVICE), node("b", SERVICE), node("spare", [])];
  const module = (mode: "mirror" | "farm", namesNoUnit = false) => ({
    id: "shop",
    configuration: { mode, nodes: ["a", "b"] },
    nodes: [{ report: { namesNoUnit } }, { report: null }],
  });
  expect(whyUnsupportedFor("sync", nodes, module("mirror"))).toBeNull();
  expect(whyUnsupportedFor("sync", nodes, module("mirror", true))).toContain("no systemd unit");
  expect(whyUnsupportedFor("rehearse", nodes, module("mirror", true))).toBeNull();
  expect(whyUnsupportedFor("rehearse", nodes, module("farm"))).toContain("has no standby");
  expect(whyUnsupportedFor("add", nodes, module("farm"))).toContain("replicates no paths");
});
