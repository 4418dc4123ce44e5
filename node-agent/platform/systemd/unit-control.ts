import { hasSystemd, SystemdTool } from "./tools.ts";

export interface Systemd {
  isActive(unit: string): Promise<boolean | null>;
  /** False for a unit that has no cgroup, such as a timer. Null if systemd does not answer. */
  hasCgroup(unit: string): Promise<boolean | null>;
  /** Undoes `systemctl freeze`, which agents up to 0.2.0 used. */
  thaw(unit: string): Promise<boolean>;
  /** Kills every process of the unit and keeps `Restart=` from bringing it back. */
  kill(unit: string): Promise<boolean>;
}

/** Null on a machine that was not booted with systemd. */
export function openSystemd(): Systemd | null {
  return hasSystemd() ? new SystemctlCommand("systemctl") : null;
}

/** Calls `systemctl`. Tests pass a stub as `program`. */
export class SystemctlCommand implements Systemd {
  readonly #tool: SystemdTool;

  constructor(program: string) {
    this.#tool = new SystemdTool(program);
  }

  async isActive(unit: string): Promise<boolean | null> {
    const code = await this.#run(["is-active", "--quiet", "--", unit]);
    // 0: active; 3: inactive; 4: no such unit. Other codes are errors (systemctl(1), "Exit status").
    if (code === 0) return true;
    return code === 3 || code === 4 ? false : null;
  }

  async hasCgroup(unit: string): Promise<boolean | null> {
    const args = ["show", "--property=ControlGroup", "--value", "--", unit];
    const { error, stdout } = await this.#tool.run(args);
    return error === null ? stdout.trim() !== "" : null;
  }

  async thaw(unit: string): Promise<boolean> {
    return (await this.#run(["thaw", "--", unit])) === 0;
  }

  async kill(unit: string): Promise<boolean> {
    // `kill` acts at once, and `stop` then keeps systemd from restarting the unit.
    const killed = await this.#run(["kill", "--signal=SIGKILL", "--", unit]);
    const stopped = await this.#run(["stop", "--no-block", "--", unit]);
    return killed === 0 && stopped === 0;
  }

  async #run(args: readonly string[]): Promise<number | null> {
    const { error } = await this.#tool.run(args);
    if (error === null) return 0;
    return typeof error.code === "number" ? error.code : null;
  }
}
