import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freshDurableState } from "#model/quorum/durable-state.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { ModuleStore } from "../../cluster/configuration/module-store.ts";
import { QuorumStore } from "../../cluster/identity/quorum-store.ts";
import { unblockedCopyWarning } from "./retire-copy.ts";

test("only a node that had a moved mirror warns of its copy, and only once", () => {
  const store = new ModuleStore(folderForTest("retired-"), new Map());
  const warning = () => unblockedCopyWarning(store, "node2", "shop", { elsewhere: ["shop"] });
  mkdirSync(store.folder("shop"));
  expect(warning()).toBeNull();
  const path = join(store.folder("shop"), "quorum.json");
  const prepared = freshDurableState("shop", "node2", "boot", true);
  new QuorumStore(path, "shop", "node2").write(prepared);
  expect(warning()).toBeNull();
  new QuorumStore(path, "shop", "node2").write({ ...prepared, epoch: 3 });
  expect(warning()).toContain("the module has moved to other nodes");
  expect(warning()).toBeNull();
});
