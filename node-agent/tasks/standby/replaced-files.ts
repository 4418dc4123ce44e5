/** Keeps what a sync replaces or removes, under its own path in a folder of the state directory. */
import { constants } from "node:fs";
import { lstat, mkdir, open, readlink, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { syncDirectory } from "../../platform/atomic-file.ts";

export class ReplacedFiles {
  readonly folder: string;
  isUsed = false;

  constructor(stateDirectory: string, moduleId: string) {
    this.folder = join(
      stateDirectory,
      "replaced",
      `${moduleId}-${new Date().toISOString().replaceAll(":", "")}`,
    );
  }

  /** `held` leads to the file or link through a descriptor of its directory. */
  async keep(path: string, held: Buffer): Promise<void> {
    if ((await lstat(held)).isSymbolicLink()) {
      await symlink(await readlink(held), await this.#place(path));
      return syncDirectory(dirname(join(this.folder, path)));
    }
    await using file = await open(
      held,
      constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK,
    );
    const stats = await file.stat();
    if (!stats.isFile()) throw new Error(`${path} is not a file on this node: move it away`);
    await this.write(path, file.createReadStream({ autoClose: false }), stats.mode & 0o777);
  }

  async write(path: string, content: string | AsyncIterable<Buffer>, mode = 0o600): Promise<void> {
    const place = await this.#place(path);
    await using copy = await open(place, "wx", mode);
    for await (const chunk of typeof content === "string" ? [content] : content)
      await copy.appendFile(chunk);
    await copy.sync();
    syncDirectory(dirname(place));
  }

  async #place(path: string): Promise<string> {
    const place = join(this.folder, path);
    await mkdir(dirname(place), { recursive: true, mode: 0o700 });
    this.isUsed = true;
    return place;
  }
}
