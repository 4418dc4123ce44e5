import { expect, test } from "vitest";
import { choosePackages, installable, type PackageFacts } from "./choose-packages.ts";

const facts = (name: string, change: Partial<PackageFacts> = {}): PackageFacts => ({
  ...{ name, version: "1", section: "misc", isManual: true, hasService: false },
  ...{ depends: [], recommends: [], provides: [], ...change },
});

const chosen = choosePackages(
  [
    { name: "web", version: "1", role: "main" },
    { name: "libz", version: "1", role: "library" },
    { name: "mirrorfarm", version: "1", role: "main" },
  ],
  [
    facts("web", {
      hasService: true,
      depends: ["cleaner"],
      provides: ["web-api"],
      recommends: ["suggested"],
    }),
    facts("plugin", { depends: ["web-api"] }),
    facts("cleaner", { hasService: true, isManual: false }),
    facts("tool"),
    facts("suggested", { isManual: false }),
    facts("orphan", { isManual: false }),
    facts("kernel", { section: "kernel" }),
    facts("db", { hasService: true }),
    facts("db-plugin", { depends: ["db"] }),
  ],
);

test("the application is pinned, what builds on it is needed, and other tools are extras", () => {
  expect(Object.fromEntries(chosen.map(({ name, role }) => [name, role]))).toEqual({
    ...{ web: "pinned", libz: "needed", plugin: "needed" },
    ...{ tool: "extra", suggested: "extra", "db-plugin": "extra" },
  });
});

test("a package that would bring another application's service along is not installed", () => {
  const names = (installed: string[]) =>
    installable(chosen, new Set(installed)).map(({ name }) => name);
  expect(names([])).toEqual(["web", "libz", "plugin", "tool", "suggested"]);
  expect(names(["db"])).toContain("db-plugin");
});
