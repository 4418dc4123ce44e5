/** The settings of the calling thread's network namespace, by their paths below /proc/sys/net. */
import { accessSync, constants, writeFileSync } from "node:fs";
import { listProc, readProc } from "./read.ts";

/** Empty if the setting does not exist. */
export const networkSetting = (name: string): string => readProc(`sys/net/${name}`).trim();

export const setNetworkSetting = (name: string, value: string): void =>
  writeFileSync(`/proc/sys/net/${name}`, value);

/** Without the pseudo-interfaces `all` and `default`. */
export const configuredInterfaces = (family: "ipv4" | "ipv6"): string[] =>
  listProc(`sys/net/${family}/conf`).filter((name) => !["all", "default"].includes(name));

/** iptables-legacy, whose rules nftables does not show, has its filter table loaded. */
export const hasLegacyFilter = (family: "ip" | "ip6"): boolean =>
  /^filter$/mu.test(readProc(`net/${family}_tables_names`));

/** False in a container, which has no say in the kernel's other settings. */
export function ownsKernel(): boolean {
  try {
    accessSync("/proc/sys/kernel/panic", constants.W_OK);
    return true;
  } catch {
    return false;
  }
}
