import { hasSystemd, type SystemdTool, systemctl, type ToolLimits, URGENT } from "./tools.ts";

/** The calls of a fence, which are urgent by default. */
export interface Systemd {
  isActive(unit: string, limits?: ToolLimits): Promise<boolean | null>;
  /** False for a unit that has no cgroup, such as a timer. Null if systemd does not answer. */
  hasCgroup(unit: string): Promise<boolean | null>;
  /** Kills every process of the unit and keeps `Restart=` from bringing it back. */
  kill(unit: string): Promise<boolean>;
}

/** Null on a machine that was not booted with systemd. */
export const openSystemd = (): Systemd | null => (hasSystemd() ? unitControl(systemctl) : null);

export function unitControl(tool: SystemdTool): Systemd {
  const succeeds = async (...args: string[]) => (await tool.run(args, URGENT)).error === null;
  return {
    async isActive(unit, limits = URGENT) {
      const { error } = await tool.run(["is-active", "--quiet", "--", unit], limits);
      // 3: inactive; 4: no such unit. Other codes are errors (systemctl(1), "Exit status").
      return error === null || (error.code === 3 || error.code === 4 ? false : null);
    },
    async hasCgroup(unit) {
      const shown = await tool.run(
        ["show", "--property=ControlGroup", "--value", "--", unit],
        URGENT,
      );
      return shown.error === null ? shown.stdout.trim() !== "" : null;
    },
    async kill(unit) {
      // `kill` acts at once, and `stop` then keeps systemd from restarting the unit.
      const isKilled = await succeeds("kill", "--signal=SIGKILL", "--", unit);
      return (await succeeds("stop", "--no-block", "--", unit)) && isKilled;
    },
  };
}
