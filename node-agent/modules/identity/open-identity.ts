import type { ModuleConfig } from "#model/module/config.ts";
import { settingOf } from "#model/module/variables.ts";
import { virtualAddressesOf } from "#model/module/vips.ts";
import type { ModuleState } from "#model/states/lifecycle.ts";
import { UnitCache } from "../../platform/systemd/unit-changes.ts";
import { unitCgroups } from "../processes/unit-cgroups.ts";
import type { ScriptRunner } from "../scripts/script-runner.ts";
import { SourceAddress, sourceScript } from "../vip/source-address.ts";
import { namesUnits, UnitIdentity } from "./unit-identity.ts";

type Options = {
  readonly moduleId: string;
  readonly config: ModuleConfig;
  readonly scripts: ScriptRunner;
  readonly hasSystemd: boolean;
  /** The cgroup of the module's scripts. */
  readonly cgroupPath: string | null;
  units(): readonly string[];
  allowsOutgoing(): boolean;
};

/** The parts of a service that make its host name and source address move with it. */
export type IdentityParts = {
  readonly scripts: ScriptRunner;
  newUnitIdentity?(onProblem: (text: string) => void): {
    enter(state: ModuleState): Promise<void>;
    close(): void;
  };
  newSourceAddress?(onProblem: (text: string) => void): Pick<SourceAddress, keyof SourceAddress>;
};

/** Up to 0.3.0, `one_side` kept the node's address, which a remote firewall may require. */
export const sourceAddressesOf = (config: ModuleConfig): string[] =>
  virtualAddressesOf(config)
    .filter(({ where }) => where === "one_side" && settingOf(config, "SEND_FROM_VIP"))
    .map(({ addr }) => addr);

export function openIdentity(options: Options): IdentityParts {
  const { moduleId, config, scripts, cgroupPath, units, allowsOutgoing } = options;
  const addresses = sourceAddressesOf(config);
  const hasSource = addresses.length > 0;
  if (process.geteuid?.() !== 0 || (config.vhost === null && !hasSource)) return { scripts };
  const cache = new UnitCache<string[]>();
  const cgroups = (): string[] => {
    const names = units();
    const ofUnits = names.length === 0 ? [] : cache.read(names.join(), () => unitCgroups(names));
    return [...(cgroupPath ? [cgroupPath] : []), ...ofUnits];
  };
  const newSourceAddress = (onProblem: (text: string) => void): SourceAddress =>
    new SourceAddress({ moduleId, addresses, allowsOutgoing, cgroups }, onProblem);
  const source = hasSource ? { newSourceAddress } : {};
  if (!options.hasSystemd) return { scripts, ...source };
  let identity: UnitIdentity | undefined;
  return {
    ...source,
    newUnitIdentity: (onProblem) => {
      const script = (): string | null => (hasSource ? sourceScript(moduleId) : null);
      identity = new UnitIdentity({ moduleId, config, units, sourceScript: script, onProblem });
      return identity;
    },
    scripts: {
      close: () => scripts.close(),
      run: (call) => {
        const cause = call.kind === "start" && namesUnits(config) ? identity?.error : null;
        if (cause == null) return scripts.run(call);
        const done = Promise.resolve({ kind: "notStarted", cause } as const);
        return { ulog: null, done, cut: () => undefined, output: () => "" };
      },
    },
  };
}
