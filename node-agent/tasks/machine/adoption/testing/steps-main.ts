/** steps-main.ts STEP...: runs steps of an adoption on the views of with-views.ts. Any other word is a script. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { describeError } from "#model/shared/describe-error.ts";
import { readOrEmpty } from "../../../../platform/files/read-or-empty.ts";
import { Copier } from "../../copier/copier.ts";
import type { AdoptionRecord } from "../../source/adoption.ts";
import { sourceFiles } from "../../source/source.ts";
import { SourceSystem } from "../../source/source-system.ts";
import { imageFiles, SOURCE_VIEW } from "../../source/views.ts";
import { beginBaseline, completeBaseline } from "../baseline.ts";
import { applyChanges } from "../copy-back.ts";
import { applyFlags, ImagePasses } from "../image-passes.ts";
import { findChanges } from "../machine-changes.ts";

const shell = (script: string): unknown =>
  execFileSync("bash", ["-ec", script], { cwd: SOURCE_VIEW, stdio: "inherit" });

class MountedSystem extends SourceSystem {
  override async view(): Promise<string> {
    return readOrEmpty("boot") || "first";
  }

  /** A live pass calls this between its scan and its copy. */
  override async flush(): Promise<void> {
    shell(race);
    race = ":";
  }
}

const record: AdoptionRecord = {
  ...{ jobId: "1", moduleId: "box", data: "/srv/machines/box", sizeBytes: 0, phase: "copying" },
  ...{ leftOut: ["/cache", "/swap"], kept: [], disks: ["/"], adapted: [] },
  ...{ atMs: 0, bootId: "", result: "" },
};
const source = { ...sourceFiles(), system: new MountedSystem(), close: () => undefined };
let race = ":";
let passes: ImagePasses | undefined;
const open = async (): Promise<ImagePasses> => (passes ??= await ImagePasses.open(record, source));

const STEPS: Record<string, () => Promise<unknown>> = {
  live: async () => (await open()).live(),
  baseline: () => beginBaseline(record),
  async last() {
    const { touched, writtenBytes } = await (await open()).last();
    await completeBaseline([...touched, ...applyFlags()]);
    if (process.env["COUNT"]) console.log(writtenBytes);
  },
  read: async () => console.log(/^rchar: (\d+)/u.exec(readFileSync("/proc/self/io", "utf8"))?.[1]),
  async changes() {
    const { changed, deleted } = await findChanges(record, source, true);
    console.log([...changed.keys(), ...deleted].sort().join(" ") || "none");
  },
  async back() {
    const copier = await Copier.open(imageFiles, source);
    const changes = await findChanges(record, source, true);
    await applyChanges(record, source, copier, changes).then(console.log, (error: unknown) =>
      console.log(describeError(error)),
    );
  },
};

for (const word of process.argv.slice(2)) {
  if (word.startsWith("race:")) race = word.slice("race:".length);
  else await (STEPS[word]?.() ?? shell(word));
}
