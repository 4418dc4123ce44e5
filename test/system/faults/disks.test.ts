// @module-tag extra
import { failedWriteScenarios, otherDiskScenarios } from "./disk-scenarios.ts";
import { runScenarios } from "./run-scenarios.ts";

runScenarios([...failedWriteScenarios, ...otherDiskScenarios], {
  dataDiskMiB: 96,
});
