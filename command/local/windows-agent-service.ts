import { describeError } from "#model/shared/describe-error.ts";
import { isAdministrator } from "../../node-agent/platform/windows/files.ts";
import {
  LOG_FILE,
  SERVICE_NAME,
  STOP_MS_MAX,
} from "../../node-agent/platform/windows/installation.ts";
import {
  queryService,
  startService,
  stopService,
} from "../../node-agent/platform/windows/services.ts";
import { CliError, EXIT } from "../shared/exit.ts";

export function requireWindowsService(): void {
  if (!isAdministrator()) {
    throw new CliError(EXIT.notAllowed, "--start needs an administrator", "use an elevated prompt");
  }
  if (queryService(SERVICE_NAME) === null) {
    throw new CliError(EXIT.failed, `there is no ${SERVICE_NAME} service`, "run install.cmd first");
  }
}

export async function restartWindowsService(): Promise<void> {
  try {
    await stopService(SERVICE_NAME, STOP_MS_MAX);
    await startService(SERVICE_NAME, STOP_MS_MAX);
  } catch (error) {
    throw new CliError(EXIT.failed, describeError(error), `see ${LOG_FILE}`);
  }
}
