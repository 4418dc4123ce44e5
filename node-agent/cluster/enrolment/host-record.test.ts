import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { freshDurableState } from "#model/quorum/durable-state.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { linuxHostPorts } from "../../modules/mirror/host-ports.ts";
import { fullWantedMarker } from "../../storage/change-log/incomplete-marker.ts";
import { openHostRecord, readMachineId, writeHostRecord } from "./host-record.ts";
import { markCopiesOutdated } from "./replace-node.ts";

/** `mustAsk`: the agent must request a takeover of the node's identity from the control plane. */
let folder = "";
beforeEach(() => {
  folder = folderForTest("machine-record-");
});

test("a disk that was last used by another machine requires a takeover", () => {
  expect(openHostRecord(folder, "m1")).toEqual({ generation: 1, mustAsk: false });
  expect(openHostRecord(folder, "m1")).toEqual({ generation: 1, mustAsk: false });
  expect(openHostRecord(folder, "m2")).toEqual({ generation: 1, mustAsk: true });
  // Reading the record does not change it, so the original machine needs no takeover.
  expect(openHostRecord(folder, "m1").mustAsk).toBe(false);
  writeHostRecord(folder, "m2", { generation: 2, mustAsk: false });
  expect(openHostRecord(folder, "m2")).toEqual({ generation: 2, mustAsk: false });
});

test("a missing machine ID requires no takeover, but a pending takeover stays pending", () => {
  openHostRecord(folder, "m1");
  expect(openHostRecord(folder, null).mustAsk).toBe(false);
  writeHostRecord(folder, null, { generation: 1, mustAsk: true });
  expect(openHostRecord(folder, null).mustAsk).toBe(true);
  expect(openHostRecord(folder, "m1").mustAsk).toBe(true);
});

test("the machine ID is the first valid UUID among the sources", () => {
  const [none, blank, good] = ["none", "blank", "good"].map((name) => join(folder, name));
  writeFileSync(`${blank}`, "00000000-0000-0000-0000-000000000000\n");
  writeFileSync(`${good}`, "EC2E1916-9099-7CAF-FD21-012345ABCDEF\n");
  const sources = [`${none}`, `${blank}`, `${good}`];
  expect(readMachineId(sources)).toBe("ec2e1916-9099-7caf-fd21-012345abcdef");
  expect(readMachineId([`${none}`, `${blank}`])).toBe(null);
});

test("data on a cloned disk is marked outdated, and its module stays started", () => {
  const module = join(folder, "modules", "shop");
  mkdirSync(module, { recursive: true });
  const store = linuxHostPorts.openStore(join(module, "quorum.json"), "shop", "a");
  const durable = { ...freshDurableState("shop", "a", "boot1", false), epoch: 7, primary: "a" };
  store.write({ ...durable, inSync: ["a"], isStartWanted: true, isStoppedCleanly: false });
  markCopiesOutdated(folder, "a");
  const { durable: now } = store.read();
  expect(now).toMatchObject({ epoch: 0, primary: null, outdated: true, isStartWanted: true });
  expect(fullWantedMarker(module).isSet()).toBe(true);
});
