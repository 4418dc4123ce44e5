/**
 * A user's own program moves the address: `SCRIPT observe` and `SCRIPT step`, each with one JSON object
 * on standard input and one on standard output. docs/reference/address-drivers.md has the whole contract with an example.
 */

import { redactor } from "#model/diagnostics/redact.ts";
import { settingsSecrets } from "#model/diagnostics/redact-settings.ts";
import type { AddressDriver, Call, DesiredAddress } from "../../reconciler/address-driver.ts";
import { CallFailed, problemOf } from "../call-failed.ts";
import { runScript, scriptProblem } from "./run-script.ts";
import { ObserveOutput, parseResult, StepOutput } from "./script-result.ts";
import type { ScriptSettings } from "./settings.ts";

/** Script paths by name, from `--address-script`. */
export type Scripts = ReadonlyMap<string, string>;

export function scriptDriver(settings: ScriptSettings, scripts: Scripts): AddressDriver {
  const { script: name, modules } = settings;
  // The script's output appears in status, events and alerts.
  const redact = redactor(settingsSecrets(settings));

  async function invoke(verb: "observe" | "step", desired: DesiredAddress, call: Call) {
    const path = scripts.get(name);
    const problem =
      path === undefined
        ? `start the control plane with --address-script ${name}=PATH`
        : scriptProblem(path);
    if (path === undefined || problem !== null) {
      const text = `the control plane cannot run the script ${name}: ${problem}`;
      throw new CallFailed("script", { kind: "config", text });
    }
    const input = JSON.stringify({ ...desired, settings: modules[desired.moduleId] });
    try {
      return await call.request((signal) => runScript(path, verb, input, signal));
    } catch (thrown) {
      const text = `the script ${name} timed out or could not be run`;
      throw new CallFailed("script", { kind: "unknown", text }, thrown);
    }
  }

  return {
    kind: "script",
    async observe(desired, call) {
      if (modules[desired.moduleId] === undefined) {
        const text = `the address settings of ${desired.clusterId} have no entry for module ${desired.moduleId}`;
        return { kind: "agrees", address: null, text };
      }
      try {
        return parseResult(name, ObserveOutput, await invoke("observe", desired, call), redact);
      } catch (thrown) {
        const problem = problemOf(thrown);
        return { kind: "unknown", address: null, text: problem.text, problem };
      }
    },
    async step(desired, call) {
      try {
        const { retryAfterMs, ...step } = parseResult(
          name,
          StepOutput,
          await invoke("step", desired, call),
          redact,
        );
        return retryAfterMs === undefined ? step : { ...step, retryAfterMs };
      } catch (thrown) {
        return problemOf(thrown);
      }
    },
  };
}
