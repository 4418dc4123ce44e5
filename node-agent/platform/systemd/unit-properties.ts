/** Reads the properties of units with `systemctl show`. */
import { systemctl, type ToolLimits } from "./tools.ts";

/** The values of a property, which may occur several times. Empty values are left out. */
export type UnitSettings = (property: string) => readonly string[];

/** Rejects if systemd does not answer. */
export async function showUnits(
  units: readonly string[],
  properties: readonly string[],
  limits: ToolLimits = {},
): Promise<UnitSettings[]> {
  // Without a unit, systemctl shows the manager.
  if (units.length === 0) return [];
  const output = await systemctl.output(
    ["show", `--property=${properties}`, "--", ...units],
    limits,
  );
  return output.split("\n\n").map(parseUnitSettings);
}

/** For polling. Every property is empty if systemd does not answer. */
export async function showUnit(
  unit: string,
  properties: readonly string[],
  limits: ToolLimits = {},
): Promise<(property: string) => string> {
  const [settings] = await showUnits([unit], properties, limits).catch(() => []);
  return (property) => settings?.(property)[0] ?? "";
}

export function parseUnitSettings(block: string): UnitSettings {
  const lines = block.split("\n");
  return (property) =>
    lines
      .filter((line) => line.startsWith(`${property}=`) && line.length > property.length + 1)
      .map((line) => line.slice(property.length + 1));
}

/** Splits a list. systemctl quotes an item that contains a backslash or a space. */
export const itemsOf = (values: readonly string[]): string[] =>
  [...values.join(" ").matchAll(/"((?:[^"\\]|\\.)*)"|\S+/gu)].map(
    ([word, quoted]) => quoted?.replace(/\\(.)/gu, "$1") ?? word,
  );

/** `state` is `ActiveState`: `activating` during the wait for `Restart=`, empty if systemctl failed. */
export async function readUnitStatus(
  unit: string,
  limits: ToolLimits = {},
): Promise<{ readonly state: string; readonly mainProcessId: number }> {
  const value = await showUnit(unit, ["ActiveState", "MainPID"], limits);
  return { state: value("ActiveState"), mainProcessId: Number(value("MainPID")) };
}
