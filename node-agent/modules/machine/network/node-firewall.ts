/** Keeps the exceptions of firewall-exceptions.ts in the node's firewall. */
import { existsSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";
import {
  type Chain,
  ChainListing,
  FIREWALLD,
  filtersAt,
  firewalldFiles,
  type Hook,
  LINKS,
  legacyExceptions,
  nftExceptions,
} from "#model/machine/network/firewall-exceptions.ts";
import { LINK_PREFIX } from "#model/machine/network/network-plan.ts";
import { replaceFile } from "../../../platform/files/replace-file.ts";
import { hasLegacyFilter } from "../../../platform/proc/network-settings.ts";
import { NftNotifications } from "../../vip/nft-notifications.ts";
import { runIn } from "./namespaces.ts";

/** The kernel reports no change of iptables-legacy. */
const LEGACY_POLL_MS = 60_000;
const LEGACY_PROGRAM = "/usr/sbin/iptables-legacy";

export const hasLegacyFirewall = (): boolean => hasLegacyFilter("ip") && existsSync(LEGACY_PROGRAM);

export async function filterChains(hooks: readonly Hook[]): Promise<Chain[]> {
  const { nftables } = ChainListing.parse(
    JSON.parse(await runIn(null, "nft", "--json", "list chains")),
  );
  return nftables.flatMap(({ chain }) =>
    chain !== undefined && filtersAt(hooks, chain) ? chain : [],
  );
}

export class NodeFirewall {
  readonly #changes = new NftNotifications();
  #passed: string | null = null;
  #legacyDueMs = 0;

  close(): void {
    this.#changes.close();
  }

  /** Starts a program only after the firewall has changed. A failed step is repeated by the next call. */
  async pass(hooks: readonly Hook[]): Promise<void> {
    const { transactions, hasOverflowed } = this.#changes.take();
    if (transactions > 0 || hasOverflowed || !this.#changes.isSubscribed) this.#passed = null;
    if (hooks.length === 0) return;
    if (this.#passed !== hooks.join()) {
      const refusals = await passNftables(hooks);
      this.#passed = hooks.join();
      if (refusals.length > 0) throw refusals[0];
    }
    if (performance.now() < this.#legacyDueMs || !hasLegacyFirewall()) return;
    const present = (await runIn(null, LEGACY_PROGRAM, "-w", "-S")).split("\n");
    for (const rule of hooks.flatMap(legacyExceptions))
      if (!present.includes(`-A ${rule}`))
        await runIn(null, LEGACY_PROGRAM, "-w", "-I", ...rule.split(" "));
    this.#legacyDueMs = performance.now() + LEGACY_POLL_MS;
  }
}

/** Returns the errors of the chains that have refused a rule, as those of a table with an owner do. */
async function passNftables(hooks: readonly Hook[]): Promise<unknown[]> {
  const refusals: unknown[] = [];
  const chains = await filterChains(hooks);
  for (const chain of chains.filter(({ table }) => table !== FIREWALLD)) {
    const listing = await runIn(
      null,
      "nft",
      "--terse",
      `list chain ${chain.family} ${chain.table} ${chain.name}`,
    );
    const exceptions = listing.includes(`"${LINKS}"`) ? [] : nftExceptions(chain);
    if (exceptions.length > 0)
      await runIn(null, "nft", exceptions.join("\n")).catch((error) => refusals.push(error));
  }
  if (chains.some(({ table }) => table === FIREWALLD)) await passFirewalld();
  return refusals;
}

/** A reload discards the settings that are not permanent, so it is needed only once. */
async function passFirewalld(): Promise<void> {
  const missing = Object.entries(firewalldFiles("mirrorfarm", `${LINK_PREFIX}+`)).filter(
    ([path]) => !existsSync(path),
  );
  for (const [path, text] of missing) {
    mkdirSync(dirname(path), { recursive: true });
    replaceFile(path, text, { flush: true });
  }
  if (missing.length > 0) await runIn(null, "firewall-cmd", "--reload");
}
