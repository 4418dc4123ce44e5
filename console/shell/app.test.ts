import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { CONSOLE_PAGE } from "#model/contract/console-pages.ts";

test("the control plane serves every route of the console, so that a reload finds it", () => {
  const source = readFileSync(join(import.meta.dirname, "app.tsx"), "utf8");
  const paths = [...source.matchAll(/\bpath="([^"*]+)"/g)].map(([, path = ""]) =>
    (path.startsWith("/") ? path : `/c/:cluster/${path}`).replace(/:\w+/g, "name"),
  );
  expect(paths).toContain("/c/name/modules/name");
  expect(paths.filter((path) => !CONSOLE_PAGE.test(path))).toEqual([]);
});
