import { Buffer } from "node:buffer";
import { ZipFile } from "yazl";
import { assert } from "../shared/assert.ts";
import { type ModuleFiles, PathRegister, whyNotPath } from "./module-files.ts";

/**
 * The output is identical on every machine and in every time zone, so that nodes can compare module
 * versions by hash.
 */
export async function writeModuleArchive(files: ModuleFiles): Promise<Buffer> {
  const zip = new ZipFile();
  const register = new PathRegister();
  for (const { path, mode, bytes } of files.toSorted((a, b) => (a.path < b.path ? -1 : 1))) {
    assert(whyNotPath(path) === null, `a module's path is plain: ${path}`);
    assert(register.add(path, false) === null, `a module's paths do not clash: ${path}`);
    // Zip stores local time, so a date built from local components is the same everywhere. Avoid
    // the minimum, 1980: yazl clamps to it in the time zone in which yazl was loaded.
    // biome-ignore lint/style/noRestrictedGlobals: this reads no clock.
    const mtime = new Date(2000, 0, 1, 12);
    const content = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    zip.addBuffer(content, path, { mtime, mode: 0o100000 | mode, forceDosTimestamp: true });
  }
  zip.end();
  const chunks: Buffer[] = [];
  for await (const chunk of zip.outputStream) {
    assert(Buffer.isBuffer(chunk), "yazl writes bytes");
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
