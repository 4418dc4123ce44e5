/** The CLI's access to the files that an operator names. These functions are portable, and load no native code. */
export { replaceFile } from "../platform/files/replace-file.ts";
export {
  inDirectory,
  NEW_FILE,
  openSafely,
  readSafely,
  writeSafely,
} from "../platform/safe-path.ts";
