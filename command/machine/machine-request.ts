/** The options of `protect --machine`. */
import type { PlanRequest } from "#model/contract/protect/protect.ts";
import { parseDiskSize } from "#model/machine/disk-size.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { plain } from "../shared/terminal.ts";

export type MachineOptions = {
  readonly machine?: boolean;
  readonly size?: string;
  readonly data?: string;
  readonly keep?: readonly string[];
  readonly vip6?: string;
  readonly node?: string;
};

function parseSize(text: string): number {
  const bytes = parseDiskSize(text);
  if (!bytes.ok) throw new CliError(EXIT.usage, plain(bytes.error.replace("size", "--size")));
  return bytes.value;
}

export function machineRequest(
  units: readonly string[],
  options: MachineOptions,
): PlanRequest["machine"] {
  const { machine, node, size, data, keep, vip6 } = options;
  if (!machine) {
    const stray = (["size", "data", "keep", "vip6"] as const).find(
      (name) => options[name] !== undefined,
    );
    if (stray !== undefined) throw new CliError(EXIT.usage, `--${stray} needs --machine`);
    return undefined;
  }
  if (units.length > 0)
    throw new CliError(EXIT.usage, "--machine takes no units, because all of them move");
  if (node === undefined)
    throw new CliError(EXIT.usage, "name the node whose system moves", "add --node NODE");
  return {
    sizeBytes: size === undefined ? undefined : parseSize(size),
    data,
    vip6,
    keep: keep && [...keep],
  };
}
