import { closeSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { isGone, OPEN_ENTRY, OPEN_TO_READ } from "../../storage/tree/tree.ts";
import { withDirectory } from "../../storage/tree/with-directory.ts";
import { cString } from "./library.ts";
import { openBeneath, openByNames } from "./open-beneath.ts";

test.each(["a/file", "a/absent", "link", "link/file", "a/file/x", "../x", "a/../../x", "/etc"])(
  "without openat2, %s opens or fails in the same way",
  (path) => {
    const folder = folderForTest("open-beneath-");
    mkdirSync(`${folder}/a`);
    writeFileSync(`${folder}/a/file`, "");
    symlinkSync("a", `${folder}/link`);
    const outcomes = (open: typeof openBeneath) =>
      [OPEN_ENTRY, OPEN_TO_READ].map((flags) => {
        const fd = withDirectory(folder, (root) => open(root, cString(path), flags, 0));
        if (fd >= 0) closeSync(fd);
        return fd >= 0 ? "opened" : isGone(fd) || fd;
      });
    expect(outcomes(openByNames)).toEqual(outcomes(openBeneath));
  },
);
