import { X509Certificate } from "node:crypto";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { ClusterSettings } from "#model/contract/cluster/configuration.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { TestAuthority } from "../identity/testing/test-authority.ts";
import { KnownKeys } from "./known-keys.ts";
import { keyHashOf } from "./peer-certificate.ts";

const authority = await TestAuthority.create();
const issue = async (): Promise<X509Certificate> =>
  new X509Certificate((await authority.issueNode("lab", "node2")).certificatePem);
const [first, second] = [await issue(), await issue()];
const cluster: ClusterSettings = {
  id: "lab",
  networks: ["default"],
  nodes: [{ id: "node2", addresses: {} }],
  timers: "default",
  addressDriver: "arp",
};

/** Admits `first`, applies `change`, and reopens the key file with the clock a year ahead. */
function yearAfter(change: (keys: KnownKeys) => unknown): KnownKeys {
  const folder = folderForTest("known-keys-");
  const keys = new KnownKeys(Date.now, join(folder, "keys"));
  expect(keys.admit("node2", first)).toBe(true);
  change(keys);
  return new KnownKeys(() => Date.now() + 365 * 86_400_000, join(folder, "keys"));
}

test("an expired certificate is admitted only with the node's known key", () => {
  const keys = yearAfter((earlier) => earlier.follow({ cluster }));
  expect(keys.admit("node2", second)).toBe(false);
  expect(keys.admit("node3", first)).toBe(false);
  expect(keys.admit("node2", first)).toBe(true);
});

test.each<[string, (keys: KnownKeys) => unknown]>([
  ["its key was revoked", (keys) => keys.follow({ cluster, revokedKeys: [keyHashOf(first)] })],
  ["its node was removed", (keys) => keys.follow({ cluster: { ...cluster, nodes: [] } })],
  ["its node has used another key", (keys) => keys.admit("node2", second)],
])("an expired certificate is refused once %s", (_, change) => {
  expect(yearAfter(change).admit("node2", first)).toBe(false);
});
