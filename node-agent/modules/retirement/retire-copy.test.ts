import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { freshDurableState } from "#model/quorum/durable-state.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { ModuleStore } from "../../cluster/configuration/module-store.ts";
import { QuorumStore } from "../../cluster/identity/quorum-store.ts";
import { systemctl } from "../../platform/systemd/tools.ts";
import { copyBack } from "../../storage/files/copy-back.ts";
import { MountedFile } from "../../storage/files/mounted-file.ts";
import { otherLastPrimary, retireCopy, unblockedCopyWarning } from "./retire-copy.ts";
import { RetiredUnits } from "./retired-units.ts";

test("a former secondary names the last primary of an uninstalled mirror", () => {
  const state = folderForTest("retired-");
  const folder = new ModuleStore(state, new Map()).folder("shop");
  mkdirSync(folder, { recursive: true });
  const store = new QuorumStore(join(folder, "quorum.json"), "shop", "node1");
  const fresh = freshDurableState("shop", "node1", "boot", false);
  store.write({ ...fresh, epoch: 1, primary: "node1" });
  expect(otherLastPrimary(state, "node1", "shop")).toBeNull();
  store.write({ ...fresh, epoch: 2, primary: "node2" });
  expect(otherLastPrimary(state, "node1", "shop")).toBe("node2");
});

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

test("the last primary is retired if a mounted file has not got its last writes back", async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const store = new ModuleStore(folderForTest("retired-"), new Map());
  const folder = store.folder("shop");
  mkdirSync(folder);
  const durable = freshDurableState("shop", "node1", "boot", false);
  new QuorumStore(join(folder, "quorum.json"), "shop", "node1").write(durable);
  vi.spyOn(RetiredUnits.prototype, "claims").mockImplementation((kind) =>
    kind === "serving" ? [{ path: "", unit: "shop.service", moduleId: "shop" }] : [],
  );
  vi.spyOn(RetiredUnits.prototype, "retire").mockReturnValue();
  vi.spyOn(systemctl, "run").mockResolvedValue(undefined as never);
  const sync = vi.spyOn(MountedFile.prototype, "sync");
  const uninstall = async (): Promise<readonly string[]> => {
    await copyBack(folder, ["/var/lib/shop.dat"]);
    const lastPrimaries = [{ moduleId: "shop", epoch: 1, primary: "node1" }];
    return await retireCopy(store, "node1", "shop", { lastPrimaries });
  };
  sync.mockRejectedValue(new Error("no space is left"));
  expect(await uninstall()).toEqual([expect.stringContaining("will not start on this node")]);
  sync.mockResolvedValue(false);
  expect(await uninstall()).toEqual([]);
});
