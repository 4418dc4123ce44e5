/** The options of `protect --machine`. */
import type { PlanRequest } from "#model/contract/protect/protect.ts";
import { CliError, EXIT } from "../shared/exit.ts";
import { plain } from "../shared/terminal.ts";

export type MachineOptions = {
  readonly machine?: boolean;
  readonly size?: string;
  readonly data?: string;
  readonly keep?: readonly string[];
  readonly node?: string;
};

function parseSize(text: string): number {
  const [, count, unit = ""] =
    /^(\d{1,7}(?:\.\d+)?) ?([MGT])(?:I?B)?$/u.exec(text.toUpperCase()) ?? [];
  if (count === undefined)
    throw new CliError(EXIT.usage, plain(`invalid --size "${text}": use a size such as 40G`));
  return Math.ceil(Number(count) * 1024 ** (2 + "MGT".indexOf(unit)));
}

export function machineRequest(
  units: readonly string[],
  options: MachineOptions,
): PlanRequest["machine"] {
  const { machine, node, size, data, keep } = options;
  if (!machine) {
    const stray = (["size", "data", "keep"] as const).find((name) => options[name] !== undefined);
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
    keep: keep && [...keep],
  };
}
