/** Makes the image equal to its source. Each pass copies only the files whose stamps have changed. */
import { existsSync, rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import {
  type ChangedFile,
  changedFiles,
  keptName,
  outdated,
  parseStamp,
  rearrangementOf,
} from "#model/machine/adoption/stamps.ts";
import { syncDirectory, writeFileDurably } from "../../../platform/atomic-file.ts";
import { readOrEmpty } from "../../../platform/files/read-or-empty.ts";
import { parentOf } from "../../../storage/tree/entries.ts";
import { bytesOf } from "../../../storage/tree/tree.ts";
import { Copier, type CopyResult, isMissed, type Wanted } from "../copier/copier.ts";
import type { AdoptionRecord } from "../source/adoption.ts";
import type { Source } from "../source/source.ts";
import { adopt, flushView, IMAGE_VIEW, imageFiles, leftOutOf } from "../source/views.ts";
import {
  commitList,
  KEY,
  loadFlags,
  piecesOf,
  readList,
  readStamps,
  saveFlags,
  scan,
  sortInto,
} from "./lists.ts";

/** The stamps that the source's files had before they were copied into the image. */
export const COPIED = "copied.stamps";
/**
 * The source's boot in which the image matched those stamps. A pass removes it until it is complete.
 * A power cut of the source can keep a file's new data and lose its ctime.
 */
const VERIFIED_BOOT = "verified.boot";
/** The flags of the source's files. The image gets them last, because they would stop a pass. */
const FLAGS = "copied.flags";
/** Exists while the image may have those flags. */
const FLAGS_APPLIED = "applied.flags";
/** Holds the files that are being renamed. */
const MOVING = ".mirrorfarm-moving";
/** Longer than any file system's resolution of ctime. */
const CTIME_TICK_MS = 1_100;

const { reader, writer } = imageFiles;

/** `touched` are the image's paths whose stamps may have changed. */
export type LastPass = { readonly writtenBytes: number; readonly touched: Set<string> };

/** Returns the paths that it has changed. */
export function applyFlags(): string[] {
  const flags = loadFlags(FLAGS);
  saveFlags(FLAGS_APPLIED, flags);
  writer.setFlags(flags);
  return [...flags.keys()];
}

/** For a cut-over that is repeated. */
async function withdrawFlags(): Promise<void> {
  if (!existsSync(FLAGS_APPLIED)) return;
  writer.setFlags(
    new Map(
      loadFlags(FLAGS_APPLIED)
        .keys()
        .map((path) => [path, 0]),
    ),
  );
  await flushView(IMAGE_VIEW);
  rmSync(FLAGS_APPLIED);
}

export class ImagePasses {
  readonly #record: AdoptionRecord;
  readonly #source: Source;
  readonly #copier: Copier;
  readonly #bootId: string;

  private constructor(record: AdoptionRecord, source: Source, copier: Copier, bootId: string) {
    this.#record = record;
    this.#source = source;
    this.#copier = copier;
    this.#bootId = bootId;
  }

  /** The image must be open. */
  static async open(record: AdoptionRecord, source: Source): Promise<ImagePasses> {
    const bootId = await source.system.view("ro", record.disks);
    await withdrawFlags();
    return new ImagePasses(record, source, await Copier.open(source, imageFiles), bootId);
  }

  /** While the services run. */
  async live(): Promise<void> {
    await this.#scan();
    // After the tick, every write changes the ctime. After the flush, so does one through a mapping.
    await sleep(CTIME_TICK_MS);
    await this.#source.system.flush(this.#record.disks);
    const result = await this.#copyChanges(null);
    // A file may return with its directory, and then has the same stamp.
    const mark = (line: string): string =>
      isMissed(result, parseStamp(line)) ? outdated(line) : line;
    await sortInto("marked", piecesOf(readList("scanned").map(mark)));
    await flushView(IMAGE_VIEW);
    await commitList("marked", COPIED);
    writeFileDurably(VERIFIED_BOOT, this.#bootId);
  }

  /** Once nothing writes. It commits no list, so a repetition compares all files. */
  async last(): Promise<LastPass> {
    await this.#scan();
    const touched = new Set<string>();
    return { touched, writtenBytes: (await this.#copyChanges(touched)).writtenBytes };
  }

  async #scan(): Promise<void> {
    // No stamp of the image equals one of the source, so every file is then compared.
    if (readOrEmpty(VERIFIED_BOOT) !== this.#bootId) {
      await scan(reader, KEY.image, null, "unverified");
      await commitList("unverified", COPIED);
    }
    await scan(this.#source.reader, KEY.source, leftOutOf(this.#record).expression, "scanned");
    await adopt("compare", COPIED, "scanned", "changed");
  }

  /** A directory that is left out is copied empty, because programs expect it. */
  #changedFiles(): Iterable<ChangedFile> {
    const leftOut = leftOutOf(this.#record);
    return changedFiles(
      readStamps("changed").filter(
        ({ isNew, type, path }) => !isNew || type === "d" || !leftOut.has(`/${bytesOf(path)}`),
      ),
    );
  }

  async #copyChanges(touched: Set<string> | null): Promise<CopyResult> {
    rmSync(VERIFIED_BOOT, { force: true });
    syncDirectory(".");
    const files = (): Iterable<ChangedFile> => this.#changedFiles();
    const { moved, removed, directories } = rearrangementOf(files);
    const flags = loadFlags(FLAGS);
    const parents = new Set(["", ...directories]);
    const forget = (path: string): void => {
      flags.delete(path);
      touched?.add(path);
    };
    for (const path of [...removed, ...parents]) forget(path);
    // After an interruption, the folder itself is among the removed paths.
    const folder = `${MOVING}-${Date.now()}`;
    const isHeld = writer.link([...moved].map(([key, path]) => [path, `${folder}/${key}`]));
    const held = new Set([...moved.keys()].filter((_, index) => isHeld[index]));
    writer.remove(removed);
    writer.makeDirectories(directories);
    function* wanted(): Generator<Wanted> {
      for (const file of files()) {
        const { type, key, names } = file;
        const kept = keptName(file);
        const first = kept ?? names[0];
        if (type === "d" || first === undefined) continue;
        for (const path of names) {
          forget(path);
          parents.add(parentOf(path));
        }
        const isMoved = type === "f" && held.has(key);
        if (isMoved) writer.link([[`${folder}/${key}`, first]]);
        const ordered = [first, ...names.filter((path) => path !== first)];
        yield { type, key, names: ordered, isSame: isMoved || kept !== undefined };
      }
      writer.remove([folder]);
    }
    const result = await this.#copier.copy(wanted(), parents);
    for (const path of parents) touched?.add(path);
    saveFlags(FLAGS, new Map([...flags, ...result.flags]));
    return result;
  }
}
