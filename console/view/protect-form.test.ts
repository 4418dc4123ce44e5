import { expect, test } from "vitest";
import { PlanRequest } from "#model/contract/protect/protect.ts";
import { commandLineOf, EMPTY_FORM, obstacleOf, planRequestOf, withNode } from "./protect-form.ts";

const WITH_NODE = withNode({ ...EMPTY_FORM, scope: "machine" }, "node1", ["node1", "node2"]);
/** The user has filled in the fields of both scopes. */
const FILLED = { ...WITH_NODE, units: ["shop"], add: "/opt", size: " 40", data: "/data/m " };

test("a machine needs only a node, and leaves the rest to the plan", () => {
  expect(obstacleOf({ ...WITH_NODE, node: null })).toBe("Select a node.");
  expect(obstacleOf(WITH_NODE)).toBeNull();
  expect(PlanRequest.parse(planRequestOf(WITH_NODE)).machine).toEqual({});
});

test("a machine's request and command ignore the fields for services", () => {
  expect(PlanRequest.parse(planRequestOf(FILLED)).machine).toEqual({
    sizeBytes: 40 * 2 ** 30,
    data: "/data/m",
  });
  expect(commandLineOf("prod", FILLED)).toBe(
    "mirrorfarm --cluster prod protect --machine --node node1 --nodes node1,node2 --size 40G --data /data/m",
  );
});

test("the request and command for services ignore a machine's fields", () => {
  const form = { ...FILLED, scope: "services" as const, size: "large" };
  expect(obstacleOf(form)).toBeNull();
  expect(commandLineOf("prod", form)).toBe(
    "mirrorfarm --cluster prod protect shop --node node1 --nodes node1,node2 --sync disk --add /opt",
  );
});

test("another server needs its address, which replaces the virtual IP", () => {
  const form = withNode({ ...EMPTY_FORM, vip: "10.0.0.50", accept: ["snap"] }, "node1", ["node1"]);
  expect(obstacleOf({ ...form, from: "shop" })).toBe("Enter the server's IPv4 address.");
  expect(commandLineOf("prod", { ...form, from: " 10.0.0.5" })).toBe(
    "mirrorfarm --cluster prod protect --machine --from 10.0.0.5 --node node1 --accept snap",
  );
});

test.each(["0", "-1", "1.5", "40M", "1e9"])("the disk size %s is refused", (size) => {
  expect(obstacleOf({ ...WITH_NODE, size })).toBe("Correct the disk size.");
});
