/** The order in which Azure VMs get their public addresses and join the internal load balancer. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { CliError, EXIT } from "../../shared/exit.ts";
import type { AddressProject } from "./address-project.ts";
import type { Addresses } from "./addresses.ts";
import { changeAddresses } from "./change-addresses.ts";
import * as azureIps from "./public/azure-ips.ts";
import * as terraform from "./terraform-stack.ts";

const PRIVATE = {
  cloud: "azure",
  nodes: [{ id: "node2", machine: "vm2", needsOutbound: true }],
  modules: [{ name: "shop" }],
} as Addresses;
const publicAddress = {
  address: { id: "shop" },
  nodes: { node2: { machine: "vm2", own: { id: "own" } } },
};
const PUBLIC: Addresses = { ...PRIVATE, modules: [{ name: "shop", ports: [], publicAddress }] };

/** Returns the calls up to Terraform's full apply, which puts the VM behind the load balancer. */
async function callsAfter(applied: Addresses | null, attempts: Addresses[]): Promise<string[]> {
  const calls: string[] = [];
  const directory = mkdtempSync(join(tmpdir(), "addresses-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const log = async (text: string): Promise<void> => void calls.push(text);
  vi.spyOn(azureIps, "publicIpApi").mockResolvedValue({
    addressOf: async () => null,
    detach: () => log("detach"),
    attach: (_, { id }) => log(`attach ${id}`),
  });
  vi.spyOn(terraform, "terraformStack").mockReturnValue({
    prepare: async () => {},
    advance: () => log("create addresses"),
    apply: () => Promise.reject(new Error("apply failed")),
    destroy: () => log("destroy"),
  });
  const snapshot = () => Promise.reject(new CliError(EXIT.notFound, "no cluster"));
  const project = {
    ...{ directory, applied, earlier: [applied ?? [], attempts].flat() },
    ...{ session: { api: () => ({ snapshot }) }, requireUnchanged() {}, writeCode() {} },
    ...{ async requireStillCurrent() {}, async recordAttempt() {}, async save() {} },
  } as unknown as AddressProject;
  await expect(changeAddresses(project, PUBLIC)).rejects.toThrow("apply failed");
  return calls;
}

test.each([
  ["a first attempt", []],
  ["the repetition of an interrupted attempt", [PUBLIC]],
])("in %s, a VM gets its address before it loses its default outbound access", async (_, some) => {
  expect(await callsAfter(null, some)).toEqual(["create addresses", "attach own"]);
});

test("a VM that may have an outbound rule gets no address before the apply", async () => {
  expect(await callsAfter(PRIVATE, [PUBLIC])).toEqual([]);
  expect(await callsAfter(null, [PRIVATE])).toEqual([]);
});
