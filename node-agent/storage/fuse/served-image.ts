/** A primary's view of its machine's image, while a loop device or a program has it open to write. */
import { ALLOCATE } from "../../platform/linux/allocation.ts";
import { bootMs } from "../../platform/linux/clock.ts";
import { ERRNO, errnoName } from "../../platform/linux/errno.ts";
import { close } from "../../platform/linux/file.ts";
import { withNul } from "../../platform/linux/library.ts";
import { openBeneath } from "../../platform/linux/open-beneath.ts";
import { Stat } from "../../platform/linux/stat.ts";
import { logLine } from "../../platform/log-line.ts";
import { reserve } from "../image/image-space.ts";
import type { Operation } from "../operation.ts";
import type { HeldSpace } from "../space/held-space.ts";
import { OPEN_ENTRY } from "../tree/tree.ts";
import { type Handle, isWriting } from "./handle-table.ts";
import type { Node } from "./inode-table.ts";
import type { ImageOptions } from "./ports.ts";

const RETRY_MS = 10_000;
/** The request was refused before it changed anything. */
const REFUSALS: readonly number[] = [ERRNO.EOPNOTSUPP, ERRNO.EINVAL];
const stat = new Stat();

type ImageTree = {
  readonly served: { readonly rootFd: number };
  readonly space: HeldSpace;
  readonly bindings: { idOf(node: Node): number };
  readonly times: { mark(node: Node): void };
  submit(operation: Operation): void;
};

export class ServedImage {
  readonly #tree: ImageTree;
  readonly #options: ImageOptions;
  readonly #writers = new Set<Handle>();
  /** Set while the image is not fully allocated. */
  #retryAtMs: number | null = null;

  constructor(tree: ImageTree, options: ImageOptions) {
    this.#tree = tree;
    this.#options = options;
  }

  /** Call for each new handle of a regular file. A restore or a copy may have left holes. */
  opened(handle: Handle): void {
    if (!isWriting(handle.flags) || !this.#isImage(handle.node)) return;
    handle.onImageError = (error) => this.#fail(error);
    this.#writers.add(handle);
    this.#reserve(handle);
  }

  released(handle: Handle): void {
    if (this.#writers.delete(handle) && this.#writers.size === 0) this.#report(0);
  }

  tick(): void {
    const [writer] = this.#writers;
    if (writer !== undefined && this.#retryAtMs !== null && bootMs() >= this.#retryAtMs)
      this.#reserve(writer);
  }

  /**
   * ext4 continues after a failed data write, and would commit metadata that points to the missing
   * data. Failing all that follows aborts its journal, and leaves the image as a power cut would.
   */
  #fail(error: number): void {
    if (REFUSALS.includes(-error)) return;
    const intact = [...this.#writers].filter(({ imageError }) => imageError === 0);
    for (const handle of intact) handle.imageError = error;
    if (intact.length > 0)
      logLine(
        `E cannot write ${Buffer.from(this.#options.path)} (${errnoName(error)}): writes fail until the machine restarts`,
      );
  }

  #isImage(node: Node): boolean {
    const fd = openBeneath(this.#tree.served.rootFd, withNul(this.#options.path), OPEN_ENTRY, 0);
    if (fd < 0) return false;
    const isSame = stat.of(fd) === 0 && stat.inodeKey === node.key;
    close(fd);
    return isSame;
  }

  /** No content changes, so this needs no write intent. */
  #reserve({ fd, node }: Handle): void {
    const tree = this.#tree;
    const id = tree.bindings.idOf(node);
    const { result, missingBytes } = reserve(fd, tree.space, ({ startBytes, endBytes }) => {
      const range = { offsetBytes: startBytes, lengthBytes: endBytes - startBytes };
      if (id > 0) tree.submit({ kind: "fallocate", id, mode: ALLOCATE.keepSize, ...range });
      tree.times.mark(node);
    });
    this.#report(result < 0 ? missingBytes : 0);
  }

  #report(missingBytes: number): void {
    if (missingBytes > 0 || this.#retryAtMs !== null) this.#options.onUnreserved(missingBytes);
    this.#retryAtMs = missingBytes > 0 ? bootMs() + RETRY_MS : null;
  }
}
