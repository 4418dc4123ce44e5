import { expect, test } from "vitest";
import { requireHolder } from "./require-holder.ts";

const BACKUP = { id: "0123abcd", nodes: ["node1"] };

test("a rebuild is refused on nodes that lack the backup", () => {
  expect(() => requireHolder(BACKUP, ["node2", "node3"])).toThrow(
    "backup 0123abcd is on node1, but not on node2 or node3",
  );
});

test.each([
  [undefined, []],
  [["node2", "node1"], []],
  [["node2"], ["node2"]],
])("a rebuild on %j goes on if %j have not answered", (targets, unanswered) => {
  expect(() => requireHolder(BACKUP, targets, unanswered)).not.toThrow();
});
