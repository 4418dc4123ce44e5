/** With `sync="disk"` a write returns before the disk rejects it, so fsync must report the error. */
// @module-tag extra
import { failedWriteScenarios, otherDiskScenarios } from "./disk-scenarios.ts";
import { runScenarios } from "./run-scenarios.ts";
import { asExtra } from "./scenario.ts";

runScenarios([...failedWriteScenarios, ...otherDiskScenarios.map(asExtra)], {
  dataDiskMiB: 96,
  sync: "disk",
});
