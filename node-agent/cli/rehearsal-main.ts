/** Stands in for the agent inside a rehearsal's copy. Reads the plan, and prints the verdict. */

import { buffer } from "node:stream/consumers";
import { deserialize } from "node:v8";
import { specIn } from "#model/machine/machine-spec.ts";
import { openLocalApi } from "../agent/local-api.ts";
import { runVerb } from "../modules/lifecycle/run-verb.ts";
import { serviceVerbs } from "../modules/lifecycle/service-verbs.ts";
import type { RehearsalPlan } from "../tasks/rehearsal/rehearsal-plan.ts";
import { awaitBoot, openService, startApplication } from "../tasks/rehearsal/start-application.ts";
import { tryChange } from "../tasks/rehearsal/try-change.ts";

const ONLY_VERBS = "a rehearsal has no agent";

const plan: RehearsalPlan = deserialize(await buffer(process.stdin));
await awaitBoot().catch((error: Error) => {
  console.error(error.message);
  process.exit(1);
});
const service = openService(plan);
const verbs = serviceVerbs({
  service,
  isInMaintenance: true,
  isResynchronising: false,
  act: () => undefined,
  emit: () => undefined,
});
// Scripts and custom checkers call `safekit`.
openLocalApi({
  stateDirectory: plan.directories.state,
  clusterId: "rehearsal",
  nodeId: plan.nodeId,
  report: () => Promise.reject(new Error(ONLY_VERBS)),
  command: async () => ({ outcome: "refused", text: ONLY_VERBS }),
  verb: async (request) => runVerb(verbs, request),
});
const started = await startApplication(service);
const change = started.state === "done" ? plan.change : undefined;
console.log(
  JSON.stringify(change ? await tryChange(specIn(plan.moduleId, plan.config), change) : started),
);
