import { checkPaths } from "../../../storage/files/suitability.ts";
import type { NodeTask } from "../../node-task.ts";
import { inspectApplication } from "./inspect-application.ts";
import { listServices } from "./list-services.ts";
import { type SurveyedInventory, surveyNode } from "./survey-node.ts";

async function onLinux<T>(work: () => Promise<T>): Promise<T> {
  if (process.platform !== "linux") throw new Error("only systemd units on Linux can be inspected");
  return await work();
}

/** Answers the questions from which the control plane computes the plans of `protect` and `module path add`. */
export const inspectionTask = (inventory: SurveyedInventory): NodeTask => ({
  questions: {
    services: () => onLinux(listServices),
    inspection: (question) => onLinux(() => inspectApplication(question)),
    survey: (question) => onLinux(() => surveyNode(question, inventory)),
    files: (question) => onLinux(() => checkPaths(question)),
  },
});
