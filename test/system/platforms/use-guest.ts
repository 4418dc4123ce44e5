/** A site whose second node is a QEMU guest. */
import { afterAll, beforeAll, beforeEach, expect } from "vitest";
import { waitFor } from "../../lab/command.ts";
import type { Site } from "../../site/site.ts";
import { useSite } from "../../site/use-site.ts";
import { type DebianRelease, debianRoot } from "./debian-root.ts";
import { EMULATED_MS_MAX, GUEST, GUEST_ADDRESS, Guest } from "./guest.ts";

export type GuestSite = {
  readonly site: Site;
  readonly guest: Guest;
};

/** Both nodes run `release`. `create` creates the guest's disk. */
export function useGuest(
  release: DebianRelease,
  create: (guest: Guest) => Promise<void>,
  memoryMiB?: number,
): GuestSite {
  const root = { node1: "" };
  let guest: Guest;
  beforeAll(async () => {
    root.node1 = await debianRoot(release, "full");
  });
  const site = useSite({ nodes: 1, root, diskMiB: 6144, commandMsMax: EMULATED_MS_MAX }, (site) =>
    site.bootMachines(),
  );
  beforeAll(async () => {
    // On a slow host, the timers of an idle node alone take most of one emulated CPU.
    guest = new Guest(site.lab, root.node1, 2, memoryMiB);
    await create(guest);
    await guest.boot();
  });
  beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(guest.log())));
  afterAll(() => guest?.kill());
  return {
    site,
    get guest() {
      return guest;
    },
  };
}

/** Creates the cluster. The guest's join line runs the node checks on its kernel. */
export async function createCluster({ site, guest }: GuestSite): Promise<void> {
  await Promise.all([site.installPackage("control"), site.installPackage("node1")]);
  await site.installServer();
  const members = `node1=${site.lab.network.address("node1")} ${GUEST}=${GUEST_ADDRESS}`;
  const output = await site.cli(`cluster create prod ${members} --timers tolerant`);
  const [first = "", second = "false"] = output.match(/^f=.*$/gm) ?? [];
  await site.join(first);
  let checks = await guest.run(second);
  expect(checks).toMatch(/ok +heartbeats to and from node1/);
  expect(checks).not.toContain("may be blocked");
  // Under emulation, the first nft can time out while the kernel loads its modules.
  if (checks.includes("run mirrorfarm node check again")) {
    console.log(checks);
    checks = await guest.run("mirrorfarm node check");
  }
  expect(checks).toMatch(/ok +load the nftables rules of a farm's shared address/);
  expect(checks).toMatch(/ok +mount, write and read from disk/);
  await guest.run("sync");
}

export async function waitUntilProtected(site: Site, module: string): Promise<void> {
  const probe = async (): Promise<true> => {
    const { health, why } = await site.module(module).view();
    if (health !== "Protected") throw new Error(`${health}: ${why}`);
    return true;
  };
  await waitFor(`${module} to be Protected`, probe, EMULATED_MS_MAX, 1000);
}
