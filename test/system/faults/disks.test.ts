import { failedWriteScenarios, otherDiskScenarios } from "./disk-scenarios.ts";
import { runScenarios } from "./run-scenarios.ts";
import { asExtra } from "./scenario.ts";

runScenarios([...failedWriteScenarios.map(asExtra), ...otherDiskScenarios], {
  dataDiskMiB: 96,
});
