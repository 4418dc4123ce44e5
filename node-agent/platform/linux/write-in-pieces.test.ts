import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { closeSync, openSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { folderForFile } from "../../../test/setup/temporary-folder.ts";
import { ERRNO } from "./errno.ts";
import { PIECE_BYTES, writeInPieces } from "./write-in-pieces.ts";

const folder = folderForFile("mirrorfarm-pieces-");

test.each([
  [0, PIECE_BYTES],
  [0, 3 * PIECE_BYTES],
  [1, PIECE_BYTES + 1],
  [PIECE_BYTES - 1, 2 * PIECE_BYTES + 7],
])("a write at offset %i of %i bytes arrives whole", (offsetBytes, length) => {
  const file = join(folder, `${offsetBytes}-${length}`);
  const data = randomBytes(length);
  const fd = openSync(file, "w");
  expect(writeInPieces(fd, data, offsetBytes)).toBe(length);
  closeSync(fd);
  expect(readFileSync(file).equals(Buffer.concat([Buffer.alloc(offsetBytes), data]))).toBe(true);
});

test.each([
  [0, -ERRNO.EFBIG],
  [PIECE_BYTES, PIECE_BYTES],
  [PIECE_BYTES + 100, PIECE_BYTES + 100],
])("with room for %i bytes, a larger write returns %i", (roomBytes, result) => {
  const file = join(folder, `room-${roomBytes}`);
  const program = `import { openSync } from "node:fs";
    import { writeInPieces } from ${JSON.stringify(import.meta.resolve("./write-in-pieces.ts"))};
    const data = new Uint8Array(${3 * PIECE_BYTES});
    process.stdout.write(String(writeInPieces(openSync(process.argv[1], "w"), data, 0)));`;
  const command = [`--fsize=${roomBytes}`, process.execPath, "-e", program, file];
  expect(Number(execFileSync("prlimit", command, { encoding: "utf8" }))).toBe(result);
  expect(statSync(file).size).toBe(roomBytes);
});
