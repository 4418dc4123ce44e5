import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { serverForFile } from "../../testing/server-for-file.ts";
import { TestServer } from "../../testing/test-server.ts";
import { adopt, backUp, restore } from "./backup.ts";

let key = "";
const path = (name: string): string => join(server.folder, name);

const server = await serverForFile();
beforeAll(async () => {
  key = await server.key("ci", { "*": "viewer" });
  backUp(path("state"), path("backup"));
});

test("an online backup restores the data and the CA under a new store id", async () => {
  expect(statSync(path("backup")).mode & 0o777).toBe(0o600);
  expect(restore(path("new"), path("backup"), false)).toBeNull();
  const restored = await TestServer.start({ stateFolder: path("new"), cluster: null });
  onTestFinished(() => restored.stop());
  expect((await restored.asUser(key, "GET", "/v1/clusters/prod")).status).toBe(200);
  expect(restored.served.caFingerprint).toBe(server.served.caFingerprint);
  expect(restored.served.storeId).not.toBe(server.served.storeId);
});

test("neither an existing file nor a running server is overwritten", () => {
  expect(() => backUp(path("state"), path("state/ca.key"))).toThrow("already exists");
  expect(() => restore(path("state"), path("backup"), true)).toThrow("a server is using");
});

test("a restore moves a damaged database aside only with --force and a valid backup", () => {
  restore(path("old"), path("backup"), false);
  writeFileSync(path("old/control-plane.db"), "damaged");
  expect(() => restore(path("old"), path("backup"), false)).toThrow("--force");
  const bytes = readFileSync(path("backup"));
  writeFileSync(path("empty"), "");
  writeFileSync(path("truncated"), bytes.subarray(0, -4096));
  writeFileSync(path("newer"), bytes);
  using newer = new DatabaseSync(path("newer"));
  newer.exec("PRAGMA user_version=999");
  for (const name of ["empty", "truncated", "newer", "missing"]) {
    expect(() => restore(path("old"), path(name), true)).toThrow("cannot restore");
  }
  const aside = restore(path("old"), path("backup"), true);
  expect(readFileSync(`${aside}/control-plane.db`, "utf8")).toBe("damaged");
});

test("adoption transfers the store id and CA, and gives the source a new store id", async () => {
  const old = await TestServer.start({ stateFolder: path("source") });
  await old.stop();
  expect(adopt(path("service"), path("source"), false)).toContain("Copied");
  const service = await TestServer.start({ stateFolder: path("service"), cluster: null });
  onTestFinished(() => service.stop());
  expect(service.served.storeId).toBe(old.served.storeId);
  expect(service.served.caFingerprint).toBe(old.served.caFingerprint);

  const laterKey = await service.key("later", { "*": "viewer" });
  expect(adopt(path("service"), path("source"), true)).toContain("already adopted");
  expect((await service.asUser(laterKey, "GET", "/v1/clusters/prod")).status).toBe(200);

  const revived = await TestServer.start({ stateFolder: path("source") });
  await revived.stop();
  expect(revived.served.storeId).not.toBe(old.served.storeId);
});

test("adoption refuses a wrong, running or damaged source, and replaces state only with force", () => {
  for (const name of ["from", "to", "broken"]) restore(path(name), path("backup"), false);
  writeFileSync(path("broken/control-plane.db"), "damaged");
  const before = readFileSync(path("to/control-plane.db"));
  expect(() => adopt(path("to"), path("typo"), true)).toThrow("holds no control plane");
  expect(() => adopt(path("to"), path("state"), true)).toThrow("stop and disable it");
  expect(() => adopt(path("to"), path("broken"), true)).toThrow("cannot adopt");
  expect(() => adopt(path("to"), path("from"), false)).toThrow("--force");
  expect(readFileSync(path("to/control-plane.db")).equals(before)).toBe(true);
  expect(adopt(path("to"), path("from"), true)).toContain("the previous state is in");
});
