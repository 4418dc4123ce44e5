import type { ModuleConfig } from "#model/module/config.ts";
import { settingOf } from "#model/module/variables.ts";
import { describeError } from "#model/shared/describe-error.ts";
import { storeOf } from "../../platform/file-stores.ts";
import { readMounts } from "../../platform/proc/mounts.ts";
import { incompleteMarker } from "../change-log/incomplete-marker.ts";
import { findOwnMount } from "../fuse/mount-table.ts";
import { unmountOwn } from "../fuse/unmount.ts";
import { findFileMounts, unmountAll } from "./file-mount.ts";
import { MountedFile } from "./mounted-file.ts";

/** Updates a module's mounted files from their stores once no agent runs. Returns a notice for each failure. */
export async function copyBack(folder: string, config: ModuleConfig): Promise<string[]> {
  const notices: string[] = [];
  for (const path of settingOf(config, "MOUNTED_FILES")) {
    const store = storeOf(folder, path);
    try {
      // A killed agent has left its mounts.
      unmountAll(findFileMounts(path, store));
      const left = findOwnMount(readMounts(), store);
      const failure = left === null ? null : unmountOwn(left, "abort");
      if (failure !== null) throw new Error(`its store cannot be unmounted: ${failure}`);
      const isStoreAtRest = (): boolean => !incompleteMarker(folder).isSet();
      const onSetAside = (): void =>
        void notices.push(`the previous ${path} is in ${folder}/aside`);
      await new MountedFile({ folder, path, role: () => null, onSetAside, isStoreAtRest }).sync(
        "stop",
      );
    } catch (error) {
      notices.push(
        `${path} may be outdated: ${describeError(error)}; its last content is in ${store}`,
      );
    }
  }
  return notices;
}
