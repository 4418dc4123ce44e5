import { expect, test, vi } from "vitest";
import { EVERYWHERE } from "../../state/records.ts";
import { memoryRecordStore } from "../../state/stores/testing/memory-store.ts";
import { endGrants } from "./end-grants.ts";
import { openUserRecords } from "./records.ts";

test("deleting a cluster removes its role from provider groups, and retries write conflicts", async () => {
  const store = memoryRecordStore("store-1");
  const { provider } = openUserRecords(store);
  await provider.write(EVERYWHERE, "provider", 0, {
    name: "Company",
    issuer: "https://login.example",
    clientId: "mirrorfarm",
    groups: { dba: { prod: "admin" }, staff: { prod: "operator", "*": "viewer" } },
  });
  const write = vi.spyOn(store, "write").mockResolvedValue(false);
  await expect(endGrants(store, "prod")).rejects.toThrow("too many concurrent updates");
  write.mockReset().mockResolvedValueOnce(false);
  await endGrants(store, "prod");
  expect((await provider.list(EVERYWHERE))[0]?.value.groups).toEqual({ staff: { "*": "viewer" } });
});
