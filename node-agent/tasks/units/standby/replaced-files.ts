/** Keeps what a sync replaces or removes in one set of the module's set-aside files. */
import { randomBytes } from "node:crypto";
import * as fs from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { syncDirectory } from "../../../platform/atomic-file.ts";
import { SetWriter } from "../../../storage/aside/set-writer.ts";
import { READ_FLAGS } from "./entry-reader.ts";

export class ReplacedFiles {
  readonly id = randomBytes(8).toString("hex");
  readonly #set: SetWriter;
  readonly #directories: string[] = [];

  constructor(stateDirectory: string, moduleId: string) {
    this.#set = new SetWriter(join(stateDirectory, "modules", moduleId, "aside", this.id));
  }

  get isUsed(): boolean {
    return this.#directories.length > 0;
  }

  /** `held` leads to the file or link through a descriptor of its directory. */
  async keep(path: string, held: Buffer | string = path): Promise<void> {
    if (!this.#directories.includes(dirname(path))) this.#directories.push(dirname(path));
    const index = this.#directories.indexOf(dirname(path));
    await fs.mkdir(join(this.#set.folder, "../.."), { recursive: true, mode: 0o755 });
    const place = join(this.#set.addTree(index, dirname(path)), basename(path));
    // The set has the oldest version.
    if (await fs.lstat(place).catch(() => null)) return;
    let stats = await fs.lstat(held);
    if (stats.isSymbolicLink()) await fs.symlink(await fs.readlink(held), place);
    else {
      await using file = await fs.open(held, READ_FLAGS);
      stats = await file.stat();
      if (!stats.isFile()) throw new Error(`${path} is not a file on this node: move it away`);
      await fs.writeFile(place, file.createReadStream({ autoClose: false }), {
        mode: 0o600,
        flush: true,
      });
    }
    await fs.lchown(place, stats.uid, stats.gid);
    if (stats.isFile()) await fs.chmod(place, stats.mode);
    await fs.lutimes(place, stats.atime, stats.mtime);
    syncDirectory(dirname(place));
    this.#set.append(["copied", index, Buffer.from(basename(path))]);
    for (const folder of [this.#set.folder, dirname(this.#set.folder)]) syncDirectory(folder);
  }
}
