import { join } from "node:path";
import * as z from "zod/mini";
import { SecondRegionUrl } from "#model/contract/agent/report.ts";
import { readRecord, writeRecord } from "../../platform/atomic-file.ts";

const Saved = z.object({ controlPlaneUrl: z.string(), url: z.nullable(SecondRegionUrl) });

/** Keeps the second Region's endpoint for an agent that starts while the first Region is down. */
export class SecondRegionFile {
  readonly #path: string;

  constructor(stateDirectory: string) {
    this.#path = join(stateDirectory, "second-region.json");
  }

  /** Null also if the file is damaged, or belongs to a control plane that the node has left. */
  read(controlPlaneUrl: string): string | null {
    const found = readRecord(this.#path);
    const saved = found.kind === "read" ? Saved.safeParse(found.value).data : undefined;
    return saved?.controlPlaneUrl === controlPlaneUrl ? saved.url : null;
  }

  /** False on a full or failed disk, which must not stop the reports. */
  write(controlPlaneUrl: string, url: string | null): boolean {
    try {
      writeRecord(this.#path, { controlPlaneUrl, url });
      return true;
    } catch {
      return false;
    }
  }
}
