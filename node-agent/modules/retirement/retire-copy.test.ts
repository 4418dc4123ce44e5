import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { ModuleStore } from "../../cluster/configuration/module-store.ts";
import { unblockedCopyWarning } from "./retire-copy.ts";

test("only a node that had a moved mirror warns of its copy, and only once", () => {
  const store = new ModuleStore(folderForTest("retired-"), new Map());
  const warning = () => unblockedCopyWarning(store, "node2", "shop", { elsewhere: ["shop"] });
  mkdirSync(store.folder("shop"));
  expect(warning()).toBeNull();
  writeFileSync(join(store.folder("shop"), "quorum.json"), "");
  expect(warning()).toContain("the module has moved to other nodes");
  expect(warning()).toBeNull();
});
