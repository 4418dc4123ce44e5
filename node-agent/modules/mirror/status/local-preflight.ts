/**
 * The takeover checks that only this machine can run: executable scripts and interfaces. They run
 * periodically, so that a problem is found before a failover. tasks/usage adds the free disk space.
 */
import { lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { PreflightFinding } from "#model/contract/diagnostics/preflight.ts";
import type { MirrorConfig } from "#model/module/config.ts";
import { virtualAddressesOf } from "#model/module/vips.ts";
import { interfaceIndex } from "../../../platform/linux/packet-socket.ts";
import { chooseInterface } from "../../vip/choose-interface.ts";

export type LocalPreflightOptions = {
  readonly config: MirrorConfig;
  readonly isAddressRouted?: boolean;
  /** The installed module's scripts. */
  readonly binDirectory: string;
};

/** The scripts that the life cycle (model/states/lifecycle.ts) or a checker may run. */
const SCRIPT = /^(prestart|poststop|transition|(start|stop)_\w+|restart_\w+)$/;

export function localPreflight(options: LocalPreflightOptions): readonly PreflightFinding[] {
  const { config } = options;
  return [
    checkScripts(config, options.binDirectory),
    ...checkAddresses(config, options.isAddressRouted ?? false),
    ...(config.service.failover ? [] : [FAILOVER_OFF]),
  ];
}

const FAILOVER_OFF: PreflightFinding = {
  subject: "failover",
  outcome: "red",
  text: "disabled in the module configuration",
  remedy: 'set failover="on" in <service>, or force the secondary to primary when needed',
};

/** A standby must have an interface for each virtual address before it needs one. */
export function checkAddresses(
  config: MirrorConfig,
  isRouted: boolean,
): readonly PreflightFinding[] {
  const missing = virtualAddressesOf(config).flatMap(({ addr, interface: { name } }) => {
    if (name !== null) return interfaceIndex(name) === 0 ? [`interface ${name} not found`] : [];
    const hasInterface = chooseInterface(addr, isRouted) !== null;
    return hasInterface ? [] : [`no interface is in the subnet of ${addr}`];
  });
  if (missing.length === 0) return [];
  const remedy = "configure the interface, or name another one in the module's <vip>";
  return [{ subject: "virtual IP", outcome: "red", text: missing.join("; "), remedy }];
}

function checkScripts({ user }: MirrorConfig, binDirectory: string): PreflightFinding {
  const subject = "scripts";
  if (user === null) return { subject, outcome: "green", text: "none configured" };
  try {
    const names = readdirSync(binDirectory).filter((name) => SCRIPT.test(name));
    const notExecutable = names.filter((name) => {
      const file = lstatSync(join(binDirectory, name));
      return !file.isFile() || (file.mode & 0o111) === 0;
    });
    if (notExecutable.length === 0) {
      return { subject, outcome: "green", text: `executable: ${names.join(", ") || "none"}` };
    }
    const text = `not executable: ${notExecutable.join(", ")}`;
    return {
      subject,
      outcome: "red",
      text,
      remedy: "run chmod +x on these scripts and install the module again",
    };
  } catch (cause) {
    return { subject, outcome: "unknown", text: String(cause) };
  }
}
