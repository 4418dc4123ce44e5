/**
 * Keeps a script's compiled code in the user's cache directory. Node's own compile cache is written
 * before the script runs, so it lacks every function that is compiled on its first call.
 */
import {
  closeSync,
  constants,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  type Stats,
  statSync,
} from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import type { Script } from "node:vm";
import { replaceFile } from "../node-agent/platform/files/replace-file.ts";
import type { Environment } from "./shared/context.ts";

const DIGEST_BYTES = 32;

/** Cached code is executed. Under `sudo -E` the home is another user's, and Windows reports no owner. */
const isPrivate = ({ uid, mode }: Stats): boolean =>
  uid === process.geteuid?.() && (mode & 0o022) === 0;

/**
 * Null if this user has no cache directory of their own. Another user who can write to a directory on
 * the way could add a link, which would make this user replace a file elsewhere.
 */
export function cacheFile(environment: Environment, name: string): string | null {
  const { XDG_CACHE_HOME: caches, HOME: home, NODE_DISABLE_COMPILE_CACHE: isOff } = environment;
  let folder = caches || home || "";
  try {
    if (isOff || !isAbsolute(folder) || !isPrivate(statSync(folder))) return null;
    for (const part of [caches ? "" : ".cache", "mirrorfarm", "code"]) {
      folder = join(folder, part);
      const stats = statSync(folder, { throwIfNoEntry: false });
      if (stats !== undefined && !isPrivate(stats)) return null;
    }
  } catch {
    return null;
  }
  return join(folder, name);
}

/** V8 checks neither the integrity of the code nor more of its source than the length. */
function digestOf({ ino, size, ctimeMs }: Stats, code: Uint8Array): Buffer {
  // An import would also load WebCrypto.
  const hash = process.getBuiltinModule("node:crypto").createHash("sha256");
  return hash
    .update(`${process.version} ${process.arch} ${ino} ${size} ${ctimeMs}`)
    .update(code)
    .digest();
}

function withFile<T>(path: string, use: (descriptor: number, stats: Stats) => T): T {
  // A FIFO would block the open.
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    return use(descriptor, fstatSync(descriptor));
  } finally {
    closeSync(descriptor);
  }
}

function readCode(cache: string, source: Stats): Buffer | undefined {
  try {
    return withFile(cache, (descriptor, stats) => {
      if (!isPrivate(stats)) return undefined;
      const bytes = readFileSync(descriptor);
      const code = bytes.subarray(DIGEST_BYTES);
      return digestOf(source, code).equals(bytes.subarray(0, DIGEST_BYTES)) ? code : undefined;
    });
  } catch {
    return undefined;
  }
}

/** `saveCode` stores the functions that have run so far, unless the cache was valid. */
export function loadScript(
  filename: string,
  cache: string | null,
): { script: Script; saveCode: () => void } {
  const { Script } = process.getBuiltinModule("node:vm");
  const [text, source] = withFile(
    filename,
    (descriptor, stats) => [readFileSync(descriptor).toString(), stats] as const,
  );
  const cachedData = cache === null ? undefined : readCode(cache, source);
  const script = new Script(text, { filename, cachedData });
  const saveCode = (): void => {
    if (cache === null || script.cachedDataRejected === false) return;
    try {
      mkdirSync(dirname(cache), { recursive: true, mode: 0o700 });
      const code = script.createCachedData();
      replaceFile(cache, Buffer.concat([digestOf(source, code), code]), { mode: 0o600 });
    } catch {
      // Without the cache, a command only starts more slowly.
    }
  };
  return { script, saveCode };
}
