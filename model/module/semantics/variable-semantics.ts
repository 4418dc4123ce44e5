/** Warns of variables that Mirrorfarm would misread. Never an error: a script may use the name too. */
import { REPLICATED, RFS } from "../elements/rfs.ts";
import { SETTINGS, type Setting } from "../elements/settings.ts";
import { USER, VAR } from "../elements/user.ts";
import { splitList } from "../parameters/declarations.ts";
import { quote } from "../problem.ts";
import { nearestWord } from "../suggest.ts";
import type { TypedElement } from "../typed-element.ts";
import type { ValidationContext } from "./semantics.ts";

const BY_NAME = new Map<string, Setting<unknown>>(Object.entries(SETTINGS));

export function validateVariables(service: TypedElement, { problems }: ValidationContext): void {
  const { dir } = REPLICATED.attributes;
  const replicated = (service.child(RFS)?.childrenOf(REPLICATED) ?? [])
    .filter((one) => one.isValid(dir))
    .map((one) => one.read(dir));
  const { name, value } = VAR.attributes;
  const variables = (service.child(USER)?.childrenOf(VAR) ?? []).filter((one) => one.isValid(name));
  const given = new Set(variables.map((one) => one.read(name)));
  // A name of one word is too close to the scripts' own variables, as SERVICES is to SERVICE.
  const unset = [...BY_NAME.keys()].filter((key) => key.includes("_") && !given.has(key));
  for (const variable of variables) {
    const key = variable.read(name);
    const setting = BY_NAME.get(key);
    const meant = setting === undefined ? nearestWord(key, unset, 1) : null;
    if (meant !== null) {
      const message = `${key} is only passed to the scripts: did you mean the setting ${meant}?`;
      problems.warn(variable.offsetOf(name), message);
    }
    if (setting === undefined || !variable.isValid(value)) continue;
    const warn = (item: string, reason: string | null = null): void => {
      if (reason !== null)
        problems.warn(variable.offsetOf(value), `${key}: ${quote(item)} ${reason}`);
    };
    const text = variable.read(value);
    const parsed = setting.type.parse(text);
    if (!parsed.ok) warn(text, parsed.error);
    for (const item of splitList(text)) warn(item, setting.whyNotItem?.(item, replicated));
  }
}
