import { CONFIGURATION_VERBS } from "./configuration-verbs.ts";
import { CONTROL_VERBS } from "./control-verbs.ts";
import { HELPER_VERBS } from "./helper-verbs.ts";
import { LOG_VERBS } from "./log-verbs.ts";
import { MAINTENANCE_VERBS } from "./maintenance-verbs.ts";
import { STATE_VERBS } from "./state-verbs.ts";
import { SUPPORT_VERBS } from "./support-verbs.ts";
import type { Verb } from "./verb.ts";

export const VERB_GROUPS: Readonly<Record<string, readonly Verb[]>> = {
  Control: CONTROL_VERBS,
  State: STATE_VERBS,
  Logs: LOG_VERBS,
  Configuration: CONFIGURATION_VERBS,
  Maintenance: MAINTENANCE_VERBS,
  Support: SUPPORT_VERBS,
  "Script helpers": HELPER_VERBS,
};

export const synopsis = ({ name, usage = "" }: Verb): string => `${name} ${usage}`.trim();
