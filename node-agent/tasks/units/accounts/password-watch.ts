/** Reports the login users whose password a failover would change, for modules with `LOGIN_USERS`. */

import type { ModuleReport } from "#model/contract/agent/report.ts";
import type { NodeProblem } from "#model/contract/status/problems.ts";
import { isInside } from "#model/module/directory.ts";
import { settingOf } from "#model/module/variables.ts";
import { areEqual } from "#model/shared/equal.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import { isServing } from "#model/states/lifecycle.ts";
import { watchSettingsOf } from "#model/units/paths/watch-settings.ts";
import { differingUsers, passwordProblem, SHADOW } from "#model/units/standby/compare-passwords.ts";
import type { HostedModule } from "../../../modules/lifecycle/hosted-module.ts";
import { HostedMirror } from "../../../modules/mirror/hosted-mirror.ts";
import { reportedProblems } from "../../../platform/reports/problem-list.ts";
import type { NodeTask } from "../../node-task.ts";
import { loginUsers } from "../../system/node-accounts.ts";
import { passwordDigests } from "./password-digests.ts";

const CHECK_MS = 10_000;

type Host = { readonly modules: ReadonlyMap<ModuleId, HostedModule>; reportSoon(): void };

function isWatched({ installed: { config } }: HostedMirror): boolean {
  const { mode, ignored } = watchSettingsOf(config);
  const isIgnored = ignored.some((path) => isInside(SHADOW, path));
  // With `STANDBY_SYNC`, the standby follows the passwords, and reports those that it cannot.
  const isFollowed = settingOf(config, "STANDBY_SYNC");
  return settingOf(config, "LOGIN_USERS") && mode !== "off" && !isIgnored && !isFollowed;
}

export class PasswordWatch implements NodeTask {
  readonly #host: () => Host;
  #problems: Readonly<Record<ModuleId, NodeProblem>> = {};

  constructor(host: () => Host) {
    this.#host = host;
  }

  start(): void {
    // A failed check keeps the last findings.
    void this.#check()
      .catch(() => undefined)
      .then(() => setTimeout(() => this.start(), CHECK_MS).unref());
  }

  moduleReport({ moduleId, problems = [] }: ModuleReport): Partial<ModuleReport> {
    const found = Object.hasOwn(this.#problems, moduleId) ? this.#problems[moduleId] : undefined;
    return found === undefined ? {} : { problems: reportedProblems([...problems, found]) };
  }

  async #check(): Promise<void> {
    const mirrors = [...this.#host().modules.values()]
      .filter((module) => module instanceof HostedMirror)
      .filter(isWatched);
    const users = mirrors.length === 0 ? [] : await loginUsers();
    const own = await passwordDigests(users.map(({ name }) => name));
    const served = users.filter((user) => !user.isAdministrator).map(({ name }) => name);
    const problems: Record<ModuleId, NodeProblem> = {};
    for (const { installed, module, watched } of mirrors) {
      const { moduleId, config } = installed;
      const { peerId, passwords } = watched.peering;
      passwords.publish(own);
      if (passwords.received === null || !isServing(module.service.view.state)) continue;
      const differing = differingUsers(served, own, passwords.received);
      const isAlert = watchSettingsOf(config).mode === "alert";
      if (differing.length > 0)
        problems[moduleId] = passwordProblem(differing, { moduleId, peerId, isAlert });
    }
    if (areEqual(problems, this.#problems)) return;
    this.#problems = problems;
    this.#host().reportSoon();
  }
}
