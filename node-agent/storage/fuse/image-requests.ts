import { changesContent } from "../image/image-space.ts";
import type { Handle } from "./handle-table.ts";
import { OPCODE } from "./protocol/opcodes.ts";
import type { TreeContext } from "./tree-context.ts";

/** In a tree with an image: the handle whose content the current request changes or flushes. */
export function imageWriterOf({ image, request, handles }: TreeContext): Handle | undefined {
  if (image === null) return undefined;
  switch (request.opcode) {
    case OPCODE.WRITE:
    case OPCODE.FSYNC:
      return handles.get(request.u64(40));
    case OPCODE.FALLOCATE:
      return changesContent(request.u32(64)) ? handles.get(request.u64(40)) : undefined;
    case OPCODE.COPY_FILE_RANGE:
    case OPCODE.COPY_FILE_RANGE_64:
      return handles.get(request.u64(64));
    default:
      return undefined;
  }
}
