/** Fills the image with its source's files while the services run. */
import { existsSync, mkdirSync, rmSync, statfsSync } from "node:fs";
import { dirname } from "node:path";
import { gainsFromPass } from "#model/machine/adoption/divide-files.ts";
import { bytesText, durationText } from "#model/shared/quantity-text.ts";
import { createImage } from "../../../storage/image/image-file.ts";
import { type Adoption, type AdoptionRecord, partialOf } from "../source/adoption.ts";
import { type Source, withSource } from "../source/source.ts";
import { closeImage, IMAGE_VIEW, openImage, run } from "../source/views.ts";
import { COPIED, ImagePasses } from "./image-passes.ts";

const PROGRESS_MS = 2_000;

function usedText(): string {
  const { blocks, bfree, bsize } = statfsSync(IMAGE_VIEW);
  return bytesText((blocks - bfree) * bsize);
}

async function repeatPasses(
  record: AdoptionRecord,
  source: Source,
  report: (text: string) => void,
): Promise<string> {
  const passes = await ImagePasses.open(record, source);
  const durationsMs: number[] = [];
  const progress = setInterval(
    () => report(`Pass ${durationsMs.length + 1}: ${usedText()} copied.`),
    PROGRESS_MS,
  );
  try {
    while (gainsFromPass(durationsMs)) {
      const startedAtMs = performance.now();
      await passes.live();
      durationsMs.push(performance.now() - startedAtMs);
    }
  } finally {
    clearInterval(progress);
  }
  return `Copied ${usedText()} in ${durationsMs.length} passes. The last took ${durationText(durationsMs.at(-1) ?? 0)}.`;
}

export async function copyLive(
  adoption: Adoption,
  record: AdoptionRecord,
  report: (text: string) => void,
): Promise<string> {
  if (record.phase !== "copying") return record.result;
  const partial = partialOf(record);
  // The first pass writes this list once the disk is complete.
  if (!existsSync(COPIED)) {
    report(`Creating a disk of ${bytesText(record.sizeBytes)}.`);
    rmSync(partial, { force: true });
    mkdirSync(dirname(record.data), { recursive: true, mode: 0o755 });
    mkdirSync(record.data, { recursive: true, mode: 0o700 });
    await createImage(partial, record.sizeBytes);
    await run("sync", "--file-system", partial);
  }
  await openImage(partial);
  const result = await withSource(record, (source) => repeatPasses(record, source, report));
  await closeImage(partial);
  adoption.save({ ...record, phase: "copied", atMs: Date.now(), result });
  return result;
}
