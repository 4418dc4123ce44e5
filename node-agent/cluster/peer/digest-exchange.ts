/** Exchanges the digests of configuration files outside a mirror. */
import * as z from "zod/mini";
import { MODULES_MAX, ModuleName, Word } from "#model/contract/common.ts";
import type { ModuleId } from "#model/shared/ids.ts";
import type { PeerLink } from "./link.ts";

/** With these limits, the files of both nodes fit into one frame of the link. */
export const COMPARED_FILES_MAX = 100;
export const COMPARED_PATH_BYTES_MAX = 240;

export const FileDigests = z.object({
  isServing: z.boolean(),
  files: z
    .array(
      z.object({
        path: z.string().check(z.startsWith("/"), z.maxLength(COMPARED_PATH_BYTES_MAX)),
        /** Null if the file does not exist. */
        digest: z.nullable(Word),
        /** The sender's application reads the file, so the receiver must send its own digest. */
        isRead: z.boolean(),
      }),
    )
    .check(z.maxLength(2 * COMPARED_FILES_MAX)),
});
export type FileDigests = z.infer<typeof FileDigests>;

const TOPIC = "file-digests";
const Message = z.object({ moduleId: ModuleName, digests: FileDigests });

type Link = Pick<PeerLink, "send" | "onMessage">;

/** Both nodes publish periodically, so a lost message needs no retry. */
export class DigestExchange {
  readonly #link: Link;
  readonly #received = new Map<ModuleId, FileDigests>();

  constructor(link: Link) {
    this.#link = link;
    link.onMessage(({ topic, body }) => {
      const message = topic === TOPIC ? Message.safeParse(body).data : undefined;
      if (message === undefined) return;
      if (this.#received.size > MODULES_MAX) this.#received.clear();
      this.#received.set(message.moduleId, message.digests);
    });
  }

  publish(moduleId: ModuleId, digests: FileDigests): void {
    this.#link.send(TOPIC, { moduleId, digests });
  }

  /** The peer's last message; null if none has arrived since the last call. */
  take(moduleId: ModuleId): FileDigests | null {
    const digests = this.#received.get(moduleId) ?? null;
    this.#received.delete(moduleId);
    return digests;
  }
}
