import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { folderForTest } from "../../../../test/setup/temporary-folder.ts";

const canUnshare = spawnSync("unshare", ["-m", "true"]).status === 0;
const SCRIPT = `import { LocalAccounts } from "./local-accounts.ts";
  console.log(JSON.stringify((await LocalAccounts.read()).all));`;

/** With a null `shadow`, that file cannot be read. */
function readWith(shadow: string | null) {
  const folder = folderForTest("accounts-");
  writeFileSync(`${folder}/passwd`, "ann:x:1001:1001::/:/bin/false\n");
  if (shadow === null) mkdirSync(`${folder}/shadow`);
  else writeFileSync(`${folder}/shadow`, shadow);
  const shell = `mount --bind ${folder} /etc; exec "$0" --input-type=module -e "$1"`;
  const options = { cwd: import.meta.dirname, encoding: "utf8" } as const;
  return spawnSync("unshare", ["-m", "sh", "-ec", shell, process.execPath, SCRIPT], options);
}

describe.skipIf(!canUnshare)(
  `accounts${canUnshare ? "" : " (needs root)"}`,
  { timeout: 120_000 },
  () => {
    test.each([
      ["", "*"],
      ["ann:secret::-1:-1:-1:::\n", "secret"],
    ])("with the shadow file %j, a user has the password %s and no aging", (shadow, password) => {
      expect(JSON.parse(readWith(shadow).stdout)).toMatchObject([
        { name: "ann", password, aging: ["", "", "", "", "", ""] },
      ]);
    });

    test("an unreadable account file is an error, and not an empty file", () => {
      expect(readWith(null)).toMatchObject({
        status: 1,
        stderr: expect.stringContaining("EISDIR"),
      });
    });
  },
);
