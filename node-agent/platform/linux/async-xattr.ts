/** Changes xattrs on a pool thread: the calls block while a file system is frozen or its disk hangs. */
import { libc } from "./native-code.ts";

const setxattr = libc?.func("int setxattr(str, str, str, ulong, int)");
const removexattr = libc?.func("int removexattr(str, str)");

/** Resolves with false if the attribute was not set. */
export function setXattrAsync(path: string, name: string, value: string): Promise<boolean> {
  return new Promise((resolve) => {
    const done = (error: unknown, result: unknown) => resolve(!error && result === 0);
    if (setxattr === undefined) resolve(false);
    else setxattr.async(path, name, value, Buffer.byteLength(value), 0, done);
  });
}

/** Resolves with false if the attribute was not removed. */
export function removeXattrAsync(path: string, name: string): Promise<boolean> {
  return new Promise((resolve) => {
    const done = (error: unknown, result: unknown) => resolve(!error && result === 0);
    if (removexattr === undefined) resolve(false);
    else removexattr.async(path, name, done);
  });
}
