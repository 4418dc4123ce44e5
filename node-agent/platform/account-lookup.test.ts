import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { folderForTest } from "../../test/setup/temporary-folder.ts";
import { remembering } from "./account-lookup.ts";

const SHOP = "shop:x:1000:1000::/home/shop:/bin/sh";

function setUp(sources: string, entries: string[]) {
  const etc = folderForTest("mf-etc-");
  writeFileSync(join(etc, "passwd"), `${SHOP}\n`);
  writeFileSync(join(etc, "nsswitch.conf"), `passwd: ${sources} # comment\n`);
  const getent = vi.fn(async () => entries);
  return { etc, getent, lookUp: remembering(getent, etc) };
}

test.for([
  ["a local user", "files sss", [SHOP], 1],
  ["an unknown id without a directory service", "files [SUCCESS=merge] systemd", [], 1],
  ["an unknown id with a directory service", "files sss", [], 2],
  ["a user of a directory service", "files sss", ["ann:*:1000:1000::/home/ann:/bin/sh"], 2],
] as const)("two lookups of %s", async ([, sources, entries, calls]) => {
  const { getent, lookUp } = setUp(sources, [...entries]);
  expect([await lookUp("passwd", ["1000"]), await lookUp("passwd", ["1000"])]).toEqual([
    entries,
    entries,
  ]);
  expect(getent).toHaveBeenCalledTimes(calls);
});

test.for(["passwd", "nsswitch.conf"])("a change of %s repeats the lookup", async (name) => {
  const { etc, getent, lookUp } = setUp("files", [SHOP]);
  await lookUp("passwd", ["shop"]);
  writeFileSync(join(etc, name), "");
  await lookUp("passwd", ["shop"]);
  expect(getent).toHaveBeenCalledTimes(2);
});
